-- Counts requests in token buckets that all workers share. Each class of limits has a hash table, whose rows have a
-- lock each. A new client replaces the bucket of its row that was idle longest.
ffi.cdef("struct bucket { int32_t key[4]; double tokens, time; };")

local getClient, putClient = newCache(1024)
local bucketPointer, rowBytes = ffi.typeof("struct bucket *"), shared.rowLength * ffi.sizeof("struct bucket")

local function word(hash, i) return bit.tobit(tonumber(hash:sub(8 * i - 7, 8 * i), 16)) end

-- The row depends on a secret, or a client could choose keys that push out a certain bucket.
local function newClient(limit, key)
  local hash = sha256(shared.secret .. key)
  local offset = shared.buckets + (limit.rank * shared.rows + word(hash, 5) % shared.rows) * rowBytes
  return {word(hash, 1), word(hash, 2), word(hash, 3), word(hash, 4), offset = offset,
    row = ffi.cast(bucketPointer, memory + offset), forService = limit.global and sha256(key)}
end

local function bucketOf(client, limit)
  local row, idlest = client.row, 0
  for i = 0, shared.rowLength - 1 do
    local key = row[i].key
    if key[0] == client[1] and key[1] == client[2] and key[2] == client[3] and key[3] == client[4] then
      return row[i]
    end
    if row[i].time < row[idlest].time then idlest = i end
  end
  local bucket = row[idlest]
  bucket.key, bucket.tokens = {client[1], client[2], client[3], client[4]}, limit.requests
  return bucket
end

-- take removes a token from the bucket of a client, and reports whether there was one. The caller holds the row's lock.
local function take(client, limit)
  local bucket, time = bucketOf(client, limit), now()
  local tokens = math.min(limit.requests, bucket.tokens + (time - bucket.time) * limit.requests / limit.seconds)
  bucket.tokens, bucket.time = tokens >= 1 and tokens - 1 or tokens, time
  return tokens >= 1
end

local function count(settings, metadata, _, info)
  local flags
  for _, limit in ipairs(settings) do
    flags = flags or limit.flag and metadata:get(shared.flags)
    if not limit.flag or flags[limit.flag] ~= "-" then
      local key = limit.id
      if limit.keyed then key = assert(info:filterState():get(limit.id)) end
      local client = getClient(key)
      if not client and key:find("[%z\r\n]") then return "" end -- It fits into no header, so the question fails.
      client = client or putClient(key, newClient(limit, key))
      if not locked(client.offset, take, client, limit) then return limit.class end
      if limit.global then metadata:set(shared.answers, limit.id, client.forService) end
    end
  end
  return shared.taken
end
