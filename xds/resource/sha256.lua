-- This is SHA-256 (FIPS 180-4), which Envoy offers neither to formats nor to scripts.
local band, bnot, bxor, ror, rshift, tobit = bit.band, bit.bnot, bit.bxor, bit.ror, bit.rshift, bit.tobit

-- The constants are the fractions of the square and cube roots of the first primes.
local initial, rounds, candidate = {}, {}, 2
while #rounds < 64 do
  local divisor = 2
  while candidate % divisor ~= 0 do divisor = divisor + 1 end
  if divisor == candidate then
    initial[#initial + 1] = tobit(math.floor(candidate ^ (1 / 2) % 1 * 2 ^ 32))
    rounds[#rounds + 1] = tobit(math.floor(candidate ^ (1 / 3) % 1 * 2 ^ 32))
  end
  candidate = candidate + 1
end

local w = {}

-- compress adds the 64 bytes of text that follow an offset to a state.
local function compress(state, text, offset)
  for i = 1, 16 do
    local a, b, c, d = text:byte(offset + 4 * i - 3, offset + 4 * i)
    w[i] = tobit(((a * 256 + b) * 256 + c) * 256 + d)
  end
  for i = 17, 64 do
    local x, y = w[i - 15], w[i - 2]
    w[i] = tobit(w[i - 16] + bxor(ror(x, 7), ror(x, 18), rshift(x, 3)) + w[i - 7]
      + bxor(ror(y, 17), ror(y, 19), rshift(y, 10)))
  end
  local a, b, c, d, e, f, g, h = unpack(state)
  for i = 1, 64 do
    local t = h + bxor(ror(e, 6), ror(e, 11), ror(e, 25)) + bxor(band(e, f), band(bnot(e), g)) + rounds[i] + w[i]
    local u = bxor(ror(a, 2), ror(a, 13), ror(a, 22)) + bxor(band(a, b), band(a, c), band(b, c))
    a, b, c, d, e, f, g, h = tobit(t + u), a, b, c, tobit(d + t), e, f, g
  end
  for i, word in ipairs({a, b, c, d, e, f, g, h}) do state[i] = tobit(state[i] + word) end
end

local function sha256(text)
  local state, bits = {unpack(initial, 1, 8)}, 8 * #text
  text = text .. "\128" .. ("\0"):rep((55 - #text) % 64 + 4)
    .. string.char(rshift(bits, 24), band(rshift(bits, 16), 255), band(rshift(bits, 8), 255), band(bits, 255))
  for offset = 0, #text - 1, 64 do compress(state, text, offset) end
  for i = 1, 8 do state[i] = bit.tohex(state[i]) end
  return table.concat(state)
end
