-- Keys look like "acme/gold". Each customer has an equal share of the workers' time, and within
-- it the job with the earliest deadline runs first.
local allowed = { gold = 5, free = 300 }  -- seconds

function share(key) return key.name:match("^[^/]*") end
function rank(key) return key.oldest + (allowed[key.name:match("/(%a+)")] or 60) end
