-- Histograms of times, with the buckets of core/metrics/time_histogram.hpp.
--
-- A histogram is one `numeric` with twelve decimal digits for each bucket, and bucket 0 in the lowest. PostgreSQL's own
-- `+` and sum() therefore merge histograms, and it stores no leading or trailing empty buckets. With arrays, a report
-- would have to unnest every bucket of every minute.

CREATE OR REPLACE FUNCTION queen._histogram(p_bucket integer, p_count bigint) RETURNS numeric
LANGUAGE sql IMMUTABLE AS $$ SELECT (p_count::text || 'e' || (12 * p_bucket)::text)::numeric $$;

-- The inclusive upper bound in milliseconds; 0 below the first bucket.
CREATE OR REPLACE FUNCTION queen._bucket_bound(p_bucket integer) RETURNS float8
LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(floor(('{10,12,15,20,25,30,40,50,60,80}'::float8[])[p_bucket % 10 + 1] * 10 ^ (p_bucket / 10) / 10),
                    0)
$$;

-- In milliseconds, interpolated within its bucket. Null for an empty histogram.
CREATE OR REPLACE FUNCTION queen._percentile(p_histogram numeric, p_fraction float8) RETURNS bigint
LANGUAGE sql IMMUTABLE STRICT AS $$
    SELECT ceil(queen._bucket_bound(b.bucket) - (b.so_far - b.wanted) / b.n
                * (queen._bucket_bound(b.bucket) - queen._bucket_bound(b.bucket - 1)))::bigint
    FROM (SELECT bucket, c.n, sum(c.n) OVER (ORDER BY bucket) AS so_far, sum(c.n) OVER () * p_fraction AS wanted
          FROM reverse(p_histogram::text) digits, generate_series(0, (length(digits) - 1) / 12) bucket,
               LATERAL (SELECT reverse(substr(digits, 12 * bucket + 1, 12))::float8 AS n OFFSET 0) c
          WHERE c.n > 0) b
    WHERE b.so_far >= b.wanted ORDER BY b.bucket LIMIT 1
$$;
