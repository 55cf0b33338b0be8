-- Small backlogs go first, but waiting makes up for size: a key yields one second for each of its
-- jobs, and at most a minute.
function rank(key) return key.oldest + math.min(key.backlog, 60) end
