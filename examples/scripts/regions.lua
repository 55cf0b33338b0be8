-- The jobs of a key such as "eu/acme" prefer the workers that have --label region=eu.
function worker(key)
  local region = key.name:match("^([%w-]+)/")
  return region and "region=" .. region
end
