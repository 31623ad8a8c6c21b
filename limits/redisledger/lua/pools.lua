-- Pools: what the ledger has of one bucket. The field is a JSON list with one
-- line for the limit and one for each session, in byte order:
--   [max,ver
--   ,"session",held,demand,age,declared
--   ]
-- A line break cannot be inside a JSON string, so the line of a session can be
-- found, and exchanged, without writing the others again.
local MAX, VER = 1, 2
local FIRST, WIDTH = 3, 5
local HELD, DEMAND, AGE, DECLARED = 1, 2, 3, 4 -- after the place of a session

local pools, poolNames = {}, {}

-- changed is the place of the only share that has changed. If there are more
-- changes, rewrite is set.
local function addPool(b, text, t)
  local p = {name = b, text = text, t = t, changed = false}
  pools[b], poolNames[#poolNames + 1] = p, b
  return p
end

-- pool returns a bucket's pool, nil when there is none.
local function pool(b)
  if pools[b] then return pools[b] end
  local field = 'b:' .. b
  local text = get(field)
  if not text then return nil end
  local t = parse(field, text)
  if #t % WIDTH ~= 2 or type(t[MAX]) ~= 'number' or type(t[VER]) ~= 'number' or #t > 2 and type(t[FIRST]) ~= 'string' then
    damaged(field, 'is not a limit and shares')
  end
  return addPool(b, text, t)
end

local function poolOrNew(b)
  local p = pool(b)
  if not p then
    p = addPool(b, nil, {0, 0})
    p.rewrite = true
  end
  return p
end

-- allPools returns the names of all buckets, in byte order.
local function allPools()
  local seen, names = {}, {}
  for _, b in ipairs(fieldNames('b:')) do seen[b] = true end
  for _, b in ipairs(poolNames) do seen[b] = true end
  local fields = {}
  for b in pairs(seen) do
    names[#names + 1] = b
    if not pools[b] then fields[#fields + 1] = 'b:' .. b end
  end
  fetch(fields)
  table.sort(names, before)
  return names
end

-- place returns where a session's share is, nil when it has none.
local function place(p, s)
  local t = p.t
  for o = FIRST, #t, WIDTH do
    if t[o] == s then return o end
  end
  return nil
end

-- of returns where a session's share is, and makes it if it has none. It moves
-- the others: places found before are wrong then.
local function of(p, s)
  local o = place(p, s)
  if o then return o end
  local t = p.t
  o = #t + 1
  while o > FIRST and before(s, t[o - WIDTH]) do
    for i = o - 1, o - WIDTH, -1 do t[i + WIDTH] = t[i] end
    o = o - WIDTH
  end
  t[o] = s
  for i = o + 1, o + WIDTH - 1 do t[i] = 0 end
  p.rewrite = true
  return o
end

-- set changes a figure of a share.
local function set(p, o, figure, n)
  local t = p.t
  if t[o + figure] ~= n then
    t[o + figure] = n
    if p.changed and p.changed ~= o then p.rewrite = true end
    p.changed = o
  end
end

local function setLimit(p, slots, ver)
  p.t[MAX], p.t[VER] = slots, ver
  p.rewrite = true
end

-- keepLimit takes a limit that somebody remembers, if it is newer.
local function keepLimit(b, limit)
  local p = poolOrNew(b)
  if limit.ver > p.t[VER] then setLimit(p, limit.max, limit.ver) end
end

local function removeShare(p, s)
  local o = place(p, s)
  if not o then return end
  local t = p.t
  local n = #t
  for i = o, n - WIDTH do t[i] = t[i + WIDTH] end
  for i = n, n - WIDTH + 1, -1 do t[i] = nil end
  p.rewrite = true
end

local function removeShares(p)
  local t = p.t
  if #t < FIRST then return end
  p.t = {t[MAX], t[VER]}
  p.rewrite = true
end

-- agreed reports whether all sessions that declare something declare n.
local function agreed(p, n)
  local t = p.t
  for o = FIRST, #t, WIDTH do
    local d = t[o + DECLARED]
    if d > 0 and d ~= n then return false end
  end
  return true
end

local function wanted(p)
  local t = p.t
  for o = FIRST, #t, WIDTH do
    if t[o + DECLARED] > 0 or t[o + HELD] > 0 then return true end
  end
  return false
end

-- abandon removes those buckets that nobody serves any more and of which nobody
-- has a slot. While the ledger recovers, nobody knows who does. It comes last in
-- an op.
--
-- Limits of one that comes again are numbered from the start. So it stays while a
-- session could remind a later epoch of the old limit, which would seem to be the newer.
local function abandon(buckets)
  for _, b in ipairs(buckets) do
    local p = pool(b)
    if p and l.open and not wanted(p) and allForget() then p.gone = true end
  end
end

-- setDeclared notes what a session's configuration says, below 0 that it does
-- not serve the bucket any more. A bucket that is new gets its limit from the
-- first session that names it.
local function setDeclared(s, declared, change)
  for b, n in pairs(some(declared)) do
    if n >= 0 or pool(b) then
      local p = poolOrNew(b)
      set(p, of(p, s), DECLARED, n)
      if n >= 0 and n ~= p.t[MAX] and (p.t[VER] == 0 or change or agreed(p, n)) then setLimit(p, n, p.t[VER] + 1) end
    end
  end
end

local lineStarts = {}

local function lineStart(s)
  local start = lineStarts[s]
  if not start then
    start = '\n,' .. quote(s) .. ','
    lineStarts[s] = start
  end
  return start
end

-- withLine returns text with a session's line replaced, or nil if it has none.
local function withLine(text, s, line)
  local from = text:find(lineStart(s), 1, true)
  local to = from and text:find('\n', from + 1, true)
  if not to then return nil end
  if to - from == #line and text:find(line, from, true) == from then return text end
  return text:sub(1, from - 1) .. line .. text:sub(to)
end

-- Usage: the other numbers of each session's last Item, in a field of their own,
-- which most calls need not decode. It has the same layout as a pool:
--   [0
--   ,"session",age,fixed,spare,unserved,patience
--   ]
-- A line counts only while its age is that in the pool. The field affects only
-- fairness, and is replaced if it is damaged.
local USAGE_WIDTH = 6
local FIXED, SPARE, UNSERVED, PATIENCE = 2, 3, 4, 5 -- after the place of a session

local function usageLine(s, age, fixed, spare, unserved, patience)
  return format('%s%d,%d,%d,%d,%d', lineStart(s), age, fixed, spare, unserved, patience)
end

-- otherLines returns the lines of all sessions but s that still have a share.
local function otherLines(p, s, text)
  local u, out = cjson.decode(text), {}
  for i = 2, #u, USAGE_WIDTH do
    if u[i] ~= s and place(p, u[i]) then out[#out + 1] = usageLine(unpack(u, i, i + USAGE_WIDTH - 1)) end
  end
  return concat(out)
end

-- setUsage replaces a session's line, or adds it.
local function setUsage(p, s, ...)
  local field, line = 'u:' .. p.name, usageLine(s, ...)
  local text = get(field) or '[0\n]'
  local new = withLine(text, s, line)
  if not new then
    local ok, others = pcall(otherLines, p, s, text)
    new = '[0' .. (ok and others or '') .. line .. '\n]'
  end
  if new ~= text then put(field, new) end
end

local function shareLine(t, o) return format('%s%d,%d,%d,%d', lineStart(t[o]), t[o + HELD], t[o + DEMAND], t[o + AGE], t[o + DECLARED]) end

local function savePool(p)
  if p.gone then
    put('u:' .. p.name, false)
    return put('b:' .. p.name, false)
  end
  local t, o = p.t, p.changed
  if not (o or p.rewrite) then return end
  local text = not p.rewrite and withLine(p.text, t[o], shareLine(t, o))
  if not text then
    local out = {format('[%.0f,%.0f', t[MAX], t[VER])}
    for x = FIRST, #t, WIDTH do out[#out + 1] = shareLine(t, x) end
    out[#out + 1] = '\n]'
    text = concat(out)
  end
  put('b:' .. p.name, text)
end

saves[#saves + 1] = function()
  for _, b in ipairs(poolNames) do savePool(pools[b]) end
end
