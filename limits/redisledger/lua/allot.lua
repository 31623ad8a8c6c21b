-- Who ought to have how much of a bucket, as in allot.go, fairshares.go and
-- turns.go. It is worked out for every bucket that a Sync names, so sorting is
-- left out where the result does not depend on the order.

local MIN_PATIENCE = 1000
local ABOVE_ANY_AGE = 2 ^ 52 -- bounds.go limits ages to 2^50, so sums stay exact

-- quotient divides as Go does, towards zero.
local function quotient(a, b)
  local q = a / b
  if q < 0 then return math.ceil(q) + 0 end
  return floor(q)
end

local function ceil(a, b) return quotient(a + b - 1, b) end

-- The numbers of the sessions, by their places in the pool. All buckets of a call
-- use the same tables, because building them costs more than the division. So only
-- the result of the latest allot is valid.
local fair, base, needs, unserved, patience = {}, {}, {}, {}, {}
local short, ranks, lines = {}, {}, {}
local NO_TURNS = {}

-- fill divides shared among the sessions, beyond from and up to top, and writes
-- their shares to fair. A session that wants no more than the level gets its top,
-- and what that saves raises the level for the others. The remainder goes to its
-- holders if holdersFirst is set, then to the longest waits, and among equals to
-- the first by name. It returns the slots that are left.
local function fill(t, shared, from, top, holdersFirst)
  local count, level = 0, 0
  for o = FIRST, #t, WIDTH do
    local most = top[o]
    fair[o] = most
    if most > from[o] then
      count = count + 1
      short[count] = o
    end
  end
  repeat
    if count == 0 then return shared end
    level = floor(shared / count)
    local was = count
    count = 0
    for i = 1, was do
      local o = short[i]
      local wants = top[o] - from[o]
      if wants <= level then
        shared = shared - wants
      else
        count = count + 1
        short[count] = o
      end
    end
  until count == was
  for i = 1, count do
    local o = short[i]
    local share = from[o] + level
    fair[o] = share
    ranks[i] = t[o + AGE] + (holdersFirst and t[o + HELD] > share and ABOVE_ANY_AGE or 0)
  end
  local remainder = shared - level * count
  if remainder == 0 then return 0 end
  local sorted = {}
  for i = 1, count do sorted[i] = ranks[i] end
  table.sort(sorted)
  local least = sorted[count - remainder + 1]
  for i = count - remainder + 1, count do
    if sorted[i] > least then remainder = remainder - 1 end
  end
  for i = 1, count do
    local o, rank = short[i], ranks[i]
    if rank > least then
      fair[o] = fair[o] + 1
    elseif rank == least and remainder > 0 then
      fair[o] = fair[o] + 1
      remainder = remainder - 1
    end
  end
  return 0
end

-- readUsage sets the numbers of the sessions, and returns their sums.
local function readUsage(p, text)
  local t, u = p.t, cjson.decode(text)
  for i = 2, #u, USAGE_WIDTH do lines[u[i]] = i end
  local bases, spare = 0, 0
  for o = FIRST, #t, WIDTH do
    local s, need, age = t[o], t[o + DEMAND], t[o + AGE]
    local fixed, waited, limit = 0, 0, 0
    if need > 0 or age > 0 then
      local i = lines[s]
      if i and u[i] == s and u[i + 1] == age then
        fixed, waited, limit = u[i + FIXED] + 0, u[i + UNSERVED] + 0, u[i + PATIENCE] + 0
        local unneeded = u[i + SPARE]
        if unneeded > need then unneeded = need end
        if unneeded > 0 then need, spare = need - unneeded, spare + unneeded end
      else
        fixed = fixedInAccount(s, p.name)
      end
    end
    if fixed < 0 then fixed = 0 end
    if fixed > need then fixed = need end
    bases = bases + fixed
    base[o], needs[o], unserved[o], patience[o] = fixed, need, waited, limit
  end
  return {bases = bases, spare = spare}
end

local function usage(p)
  local field = 'u:' .. p.name
  local ok, u = pcall(readUsage, p, get(field) or '[0]')
  if ok then return u end
  put(field, false)
  return readUsage(p, '[0]')
end

local function divideShares(t, a, u)
  local limit = max(a.limit, 0)
  local shared = limit - u.bases
  if shared < 0 then
    local zero = {}
    for o = FIRST, #t, WIDTH do zero[o] = 0 end
    fill(t, limit, zero, needs, false)
    return
  end
  local left = fill(t, shared, base, needs, true)
  if left > 0 and u.spare > 0 then
    local demands = {}
    for o = FIRST, #t, WIDTH do demands[o] = t[o + DEMAND] end
    fill(t, left, needs, demands, true)
  end
end

local function findTurns(t, free)
  local turns, quickest = {}, math.huge
  for o = FIRST, #t, WIDTH do
    if patience[o] < quickest and needs[o] > base[o] then
      local slots = t[o + HELD]
      if free > 0 and unserved[o] < patience[o] then slots = slots + free end
      if slots > base[o] then quickest = patience[o] end
    end
  end
  for o = FIRST, #t, WIDTH do
    if t[o + AGE] >= MIN_PATIENCE then
      local waited = unserved[o]
      if waited >= MIN_PATIENCE and (waited >= patience[o] or waited >= quickest) then turns[o] = waited end
    end
  end
  return turns
end

-- tally sums up what the sessions lack of their fair shares, and have beyond them.
local function tally(t, a)
  local unmet, excess = 0, 0
  for o = FIRST, #t, WIDTH do
    local lack = fair[o] - t[o + HELD]
    if lack > 0 then unmet = unmet + lack else excess = excess - lack end
  end
  a.unmet, a.excess = unmet, excess
end

-- allot divides a bucket's slots. It reads the usage only if that can matter: the
-- demands exceed the limit, or a session may have a turn. known is that usage, if
-- it has been read before.
local function allot(p, known)
  local t = p.t
  local limit = t[MAX]
  local free, wanted, waitsLong, conflict, sessions = limit, 0, false, false, 0
  for o = FIRST, #t, WIDTH do
    local demand, declared = t[o + DEMAND], t[o + DECLARED]
    fair[o] = demand
    free = free - t[o + HELD]
    wanted = wanted + demand
    sessions = sessions + 1
    if t[o + AGE] >= MIN_PATIENCE then waitsLong = true end
    if declared > 0 and declared ~= limit then conflict = true end
  end
  local a = {limit = limit, free = free, conflict = conflict, sessions = sessions, turns = NO_TURNS, usage = false, unmet = 0, excess = 0}
  local tight = wanted > max(limit, 0)
  if tight or waitsLong then a.usage = known or usage(p) end
  if tight then divideShares(t, a, a.usage) end
  if waitsLong then a.turns = findTurns(t, free) end
  tally(t, a)
  return a
end

local function turnsBefore(a, o)
  local mine, n = a.turns[o] or 0, 0
  for _, waited in pairs(a.turns) do
    if waited > mine then n = n + 1 end
  end
  return n
end

-- grant is how many of the free slots the session at o gets.
local function grant(p, a, o, ahead)
  local free = a.free - turnsBefore(a, o)
  if free <= 0 then return 0 end
  local held = p.t[o + HELD]
  local lack = max(fair[o] - held, 0)
  local n = min(lack, free)
  if a.turns[o] then n = max(n, 1) end
  if a.unmet > lack then return n end
  free = free - n
  local stock = min(max(ceil(a.limit, a.sessions) - held - n, 0), free)
  free = free - stock
  local more = 0
  if ahead > 0 then more = min(ahead, quotient(free, 2 * a.sessions)) end
  return n + stock + more
end

local function owe(p, a, o)
  local held, slots = p.t[o + HELD], 0
  local mine, deficit = held - fair[o], a.unmet - a.free
  if deficit > 0 and mine > 0 then slots = min(mine, ceil(deficit * mine, a.excess)) end
  if turnsBefore(a, o) > max(a.free, 0) then return max(slots, min(held, 1)) end
  if a.turns[o] and a.free >= 0 then return 0 end
  return slots
end

local PEERS = 3

-- peers are those with the greatest gap between their slots and level, at most
-- PEERS. Sign is 1 for slots that can be spared, and -1 for slots that lack,
-- where turns go first.
local function peers(p, a, o, level, sign)
  local t, places, gaps = p.t, {}, {}
  for x = FIRST, #t, WIDTH do
    local gap = sign < 0 and a.turns[x] or sign * (t[x + HELD] - level[x])
    if x ~= o and gap > 0 then
      local i = #places + 1
      while i > 1 and gaps[i - 1] < gap do i = i - 1 end
      if i <= PEERS then
        table.insert(places, i, x)
        table.insert(gaps, i, gap)
        places[PEERS + 1], gaps[PEERS + 1] = nil, nil
      end
    end
  end
  for i, x in ipairs(places) do places[i] = t[x] end
  return places
end

-- answer tells the session at o how it stands, as text; o is nil for one that
-- has no share. Returned means that it gave slots back, and so should wake
-- the sessions that wait for them.
local function answer(p, a, o, returned, moved)
  local t = p.t
  local held, owes, names = 0, 0, nil
  if o then
    held, owes = t[o + HELD], owe(p, a, o)
    if returned then
      names = peers(p, a, o, fair, -1)
    elseif a.turns[o] then
      names = peers(p, a, o, base, 1)
    elseif fair[o] > held then
      names = peers(p, a, o, fair, 1)
    end
  end
  local out = format('{"held":%d,"owe":%d,"limit":{"max":%d,"ver":%.0f},"free":%d,"unmet":%d',
    held, owes, t[MAX], t[VER], a.free, a.unmet)
  if names and #names > 0 then out = out .. ',"peers":' .. quoted(names) end
  if moved and #moved > 0 then out = out .. ',"moved":' .. quoted(moved) end
  if a.conflict then out = out .. ',"conflict":true' end
  return out .. '}'
end

-- shares answers for buckets without changing anything, as a member of a reply.
local function shares(s, names)
  local out = {}
  for _, b in ipairs(names) do
    local p = pool(b)
    if p then out[#out + 1] = quote(b) .. ':' .. answer(p, allot(p), place(p, s), false) end
  end
  return ',"buckets":{' .. concat(out, ',') .. '}'
end
