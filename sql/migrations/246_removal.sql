-- What a removal of unfinished jobs has done. The first four count the ended jobs by their former states.
CREATE TYPE queen.removal AS (
    waiting        bigint,
    scheduled      bigint,
    retrying       bigint,
    suspended      bigint,
    cancelled      bigint,  -- of those four together
    left_running   bigint,
    left_scheduled bigint,
    schedules      text[]   -- the keys of recurring timers, which stay
);
