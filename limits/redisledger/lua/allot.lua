-- Who ought to have how much of a bucket, as in allot.go and fairshares.go. It is
-- worked out for every bucket that a Sync names, so sorting is left out where the
-- result does not depend on the order.

local STARVED_AGE = 1000
local ABOVE_ANY_AGE = 2 ^ 52 -- bounds.go limits ages to 2^50, so sums stay exact

-- quotient divides as Go does, towards zero.
local function quotient(a, b)
  local q = a / b
  if q < 0 then return math.ceil(q) + 0 end
  return math.floor(q)
end

local function ceil(a, b) return quotient(a + b - 1, b) end

-- fill divides shared among the sessions at the places in short, beyond their
-- bases, and writes their shares to fair. A session that wants no more than the
-- level gets its demand, and what that saves raises the level for the others.
-- The remainder goes to its holders if holdersFirst is set, then to the longest
-- waits, and among equals to the first by name.
local function fill(t, fair, shared, short, base, holdersFirst)
  local level
  repeat
    if #short == 0 then return end
    level = quotient(shared, #short)
    local more = {}
    for i = 1, #short do
      local o = short[i]
      local wants = t[o + DEMAND] - base[o]
      if wants <= level then
        fair[o] = t[o + DEMAND]
        shared = shared - wants
      else
        more[#more + 1] = o
      end
    end
    local settled = #more == #short
    short = more
  until settled
  local ranks, sorted = {}, {}
  for i = 1, #short do
    local o = short[i]
    fair[o] = base[o] + level
    ranks[i] = t[o + AGE]
    if holdersFirst and t[o + HELD] > fair[o] then ranks[i] = ranks[i] + ABOVE_ANY_AGE end
    sorted[i] = ranks[i]
  end
  local remainder = shared - level * #short
  if remainder == 0 then return end
  table.sort(sorted)
  local least = sorted[#sorted - remainder + 1]
  for i = #sorted - remainder + 1, #sorted do
    if sorted[i] > least then remainder = remainder - 1 end
  end
  for i = 1, #short do
    local o = short[i]
    if ranks[i] > least then
      fair[o] = fair[o] + 1
    elseif ranks[i] == least and remainder > 0 then
      fair[o] = fair[o] + 1
      remainder = remainder - 1
    end
  end
end

local function divideByDemand(t, a)
  local all, base = {}, {}
  for o = FIRST, #t, WIDTH do
    all[#all + 1] = o
    base[o] = 0
  end
  fill(t, a.fair, math.max(a.limit, 0), all, base, false)
end

local function divideBeyondFixed(p, a)
  fetchAccounts()
  local t, reporting, base = p.t, {}, {}
  local shared, wanting = math.max(a.limit, 0), 0
  for o = FIRST, #t, WIDTH do
    local fixed = fixedOf(t[o], p.name)
    if fixed then
      reporting[#reporting + 1] = o
      base[o] = math.min(fixed, t[o + DEMAND])
      if t[o + DEMAND] > base[o] then wanting = wanting + 1 end
    end
    shared = shared - (base[o] or a.fair[o])
  end
  if shared < wanting then return end
  fill(t, a.fair, shared, reporting, base, true)
  for _, o in ipairs(reporting) do
    local turning = t[o + HELD] - base[o]
    if turning <= 0 and t[o + DEMAND] > base[o] and t[o + AGE] >= STARVED_AGE then
      a.starved[o] = true
      a.starvedCount = a.starvedCount + 1
    elseif turning > 1 then
      a.donors[o] = true
    end
  end
end

-- allot divides a bucket's slots for a reply to caller. It reads the accounts only
-- if fixed slots can matter: the demands exceed the limit, or a session may be starved.
local function allot(p, caller)
  local t = p.t
  local fair, limit = {}, t[MAX]
  local free, wanted, waitsLong, conflict, sessions = limit, 0, false, false, 0
  for o = FIRST, #t, WIDTH do
    local held, demand, declared = t[o + HELD], t[o + DEMAND], t[o + DECLARED]
    fair[o] = demand
    free = free - held
    wanted = wanted + demand
    sessions = sessions + 1
    if demand > held and t[o + AGE] >= STARVED_AGE then waitsLong = true end
    if declared > 0 and declared ~= limit then conflict = true end
  end
  local a = {limit = limit, free = free, fair = fair, conflict = conflict, sessions = sessions, starved = {}, starvedCount = 0, donors = {}}
  local tight = wanted > math.max(limit, 0)
  if tight then divideByDemand(t, a) end
  if (tight or waitsLong) and fixedOf(caller, p.name) then divideBeyondFixed(p, a) end
  local unmet, excess = 0, 0
  for o = FIRST, #t, WIDTH do
    local lack = fair[o] - t[o + HELD]
    if lack > 0 then unmet = unmet + lack else excess = excess - lack end
  end
  a.unmet, a.excess = unmet, excess
  return a
end

local function freeFor(a, o)
  local free = a.free - a.starvedCount
  if a.starved[o] then return math.min(math.max(free, 0) + 1, a.free) end
  return free
end

-- grant is how many of the free slots the session at o gets.
local function grant(p, a, o, ahead)
  local free = freeFor(a, o)
  if free <= 0 then return 0 end
  local held = p.t[o + HELD]
  local lack = math.max(a.fair[o] - held, 0)
  local n = math.min(lack, free)
  if a.unmet > lack then return n end
  free = free - n
  local stock = math.min(math.max(ceil(a.limit, a.sessions) - held - n, 0), free)
  free = free - stock
  local more = 0
  if ahead > 0 then more = math.min(ahead, quotient(free, 2 * a.sessions)) end
  return n + stock + more
end

local function owe(p, a, o)
  local mine = math.max(p.t[o + HELD] - a.fair[o], 0)
  local deficit = a.unmet - a.free
  if deficit > 0 and mine > 0 then return math.min(mine, ceil(deficit * mine, a.excess)) end
  if a.donors[o] and a.starvedCount > math.max(a.free, 0) then return 1 end
  return 0
end

local PEERS = 3

-- peers are those with the greatest gap, at most PEERS. Sign is 1 for slots
-- that can be spared, -1 for slots that lack.
local function peers(p, a, o, sign)
  local t, places, gaps = p.t, {}, {}
  for x = FIRST, #t, WIDTH do
    local gap = sign * (t[x + HELD] - a.fair[x])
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
      names = peers(p, a, o, -1)
    elseif a.fair[o] > held then
      names = peers(p, a, o, 1)
    end
  end
  local out = format('{"held":%.0f,"owe":%.0f,"limit":{"max":%.0f,"ver":%.0f},"free":%.0f,"unmet":%.0f',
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
    if p then out[#out + 1] = quote(b) .. ':' .. answer(p, allot(p, s), place(p, s), false) end
  end
  return ',"buckets":{' .. concat(out, ',') .. '}'
end
