-- The key with the most waiting jobs goes first.
function rank(key) return -key.backlog end
