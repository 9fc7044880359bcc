-- Maps the memory that all workers share with the agent. The table "shared" describes it: see shortcut.go.
local ffi = require("ffi")
local C = ffi.C

ffi.cdef([[
int open(const char *path, int flags, ...);
int close(int fd);
int fcntl(int fd, int command, ...);
int64_t read(int fd, void *to, size_t size);
int64_t getrandom(void *to, size_t size, unsigned flags);
void *mmap(void *at, size_t size, int protection, int flags, int fd, int64_t offset);
int munmap(void *at, size_t size);
struct timespec { int64_t seconds, nanoseconds; };
int clock_gettime(int clock, struct timespec *to);
struct flock { int16_t type, whence; int64_t start, length; int32_t pid; };
]])

-- Linux has the same numbers on amd64 and arm64.
local O_RDWR, O_CLOEXEC, PROT_READ_WRITE, MAP_SHARED = 2, 0x80000, 3, 1
local F_OFD_SETLKW, F_WRLCK, F_UNLCK, EINTR, CLOCK_MONOTONIC = 38, 1, 2, 4, 1

-- Each worker opens the file anew, so that their locks exclude each other. The path may lead elsewhere once the agent
-- has ended, so the file must begin with the agent's stamp.
local function map()
  local fd = C.open(shared.path, O_RDWR + O_CLOEXEC)
  assert(fd >= 0, "cannot open the agent's memory, so requests with policies cost more")
  local stamp = ffi.new("char[?]", #shared.stamp)
  local ours = C.read(fd, stamp, #shared.stamp) == #shared.stamp and ffi.string(stamp, #shared.stamp) == shared.stamp
  local at = ours and C.mmap(nil, shared.size, PROT_READ_WRITE, MAP_SHARED, fd, 0)
  if not at or ffi.cast("intptr_t", at) == -1 then
    C.close(fd)
    error("cannot map the agent's memory, so requests with policies cost more")
  end
  return fd, ffi.gc(ffi.cast("char *", at), function()
    C.munmap(at, shared.size)
    C.close(fd)
  end)
end

-- The memory stays mapped for as long as a function refers to this variable.
local fd, memory = map()

local range = ffi.new("struct flock", {length = 1})

local function setLock(type, offset)
  range.type, range.start = type, offset
  while C.fcntl(fd, F_OFD_SETLKW, range) ~= 0 do assert(ffi.errno() == EINTR, "cannot lock the agent's memory") end
end

-- locked calls a function under the lock of an offset. The kernel releases the locks of an Envoy that crashes.
local function locked(offset, f, a, b)
  setLock(F_WRLCK, offset)
  local ok, result = pcall(f, a, b)
  setLock(F_UNLCK, offset)
  assert(ok, result)
  return result
end

local clock = ffi.new("struct timespec")

local function now()
  C.clock_gettime(CLOCK_MONOTONIC, clock)
  return tonumber(clock.seconds) + tonumber(clock.nanoseconds) / 1e9
end

-- newCache returns the functions of a table that keeps what is in use, in about twice some KiB. They must stay few,
-- because Envoy does not count the memory of Lua when it decides to shed load. dropped, which may be nil, is called for
-- the entries that it forgets.
local function newCache(kibibytes, dropped)
  local young, old, bytes = {}, {}, 0
  local function put(key, value)
    if not young[key] then bytes = bytes + #key + 400 end
    if bytes > kibibytes * 1024 then
      for k, v in pairs(dropped and old or {}) do dropped(k, v) end
      young, old, bytes = {}, young, 0
    end
    young[key] = value
    return value
  end
  local function get(key) return young[key] or old[key] and put(key, old[key]) end
  return get, put
end
