-- The history of a store that has forgotten something though its id is the same,
-- as Ledger.wentBack finds. No store has it: what follows is a recovery.
local GONE_BACK = 'gone back'

-- settle notes that every session knows of a: from then on any survivor can
-- name it when the ledger has to be rebuilt, so it may own something (R13).
local function settle(a)
  if a.clear then return end
  fetchAccounts()
  for _, s in ipairs(members()) do
    local other = account(s)
    if not other then damaged('a:' .. s, 'is missing') end
    if other.ack < a.joined then return end
  end
  a.clear = true
end

local function move(p, s, moves)
  local moved = {}
  for _, m in ipairs(moves) do
    local to = account(m.to)
    local o = place(p, s)
    local held = p.t[o + HELD]
    if to and to.clear and m.to ~= s and m.n > 0 and m.n <= held then
      set(p, o, HELD, held - m.n)
      o = of(p, m.to)
      set(p, o, HELD, p.t[o + HELD] + m.n)
      to.moved[#to.moved + 1] = m.loan
      changedAccount(m.to)
      moved[#moved + 1] = m.loan
    end
  end
  return moved
end

-- endTurnsBefore ends the turns that precede that of the session at o.
local function endTurnsBefore(p, o)
  local al, t = allot(p), p.t
  for x, waited in pairs(al.turns) do
    if waited > (al.turns[o] or 0) then
      set(p, x, AGE, 0)
      setUsage(p, t[x], 0, base[x], t[x + DEMAND] - needs[x], unserved[x], patience[x])
    end
  end
end

local function item(p, s, a, i)
  local returned, demand, age = i.ret or 0, max(i.dem or 0, 0), i.age or 0
  local fixed, spare = max(i.fixed or 0, 0), min(max(i.spare or 0, 0), demand)
  local unserved, patience = max(i.unserved or 0, 0), max(i.patience or 0, 0)
  local o = of(p, s)
  set(p, o, HELD, max(p.t[o + HELD] - max(returned, 0), 0))
  set(p, o, DEMAND, demand)
  set(p, o, AGE, age)
  if demand > 0 or age > 0 then setUsage(p, s, age, fixed, spare, unserved, patience) end
  local moved
  if i.moves and i.moves ~= null then
    moved = move(p, s, i.moves)
    o = place(p, s)
  end
  if i.overtakes == true then endTurnsBefore(p, o) end
  local al = allot(p)
  local granted = l.open and a.clear and p.t[o + DECLARED] >= 0 and grant(p, al, o, i.ahead or 0) or 0
  if granted > 0 then
    set(p, o, HELD, p.t[o + HELD] + granted)
    local turns = al.turns
    al = allot(p, al.usage)
    al.turns = turns
    if unserved > 0 then setUsage(p, s, age, fixed, spare, 0, patience) end
  end
  return answer(p, al, o, returned > 0, moved)
end

return main(function(op)
  local s = op.session
  if not sameEpoch(op.epoch) then return reply('EPOCH') end
  local a = account(s)
  if op.ack > l.version or a and not a.booked and op.seq > a.seq + 1 then
    l.replid, metaChanged = GONE_BACK, true
    return reply('DISCONT')
  end
  if not a then return reply('NOSESS') end
  if op.seq < a.seq then return reply('STALE') end
  a.renewals = a.renewals + 1
  changedAccount(s)
  if op.seq == a.seq then
    local last = get('r:' .. s)
    if last then shape('r:' .. s, parse('r:' .. s, last), {status = 'string'}) end
    return last or '{"status":""}'
  end
  a.seq, a.pins, a.forgets = op.seq, some(op.pins), op.forgets == true
  a.ack = max(a.ack, min(op.ack, l.version))
  settle(a)
  local said, names = {}, {}
  for _, i in ipairs(some(op.items)) do
    local p = pool(i.b)
    if p then
      if not said[i.b] then names[#names + 1] = i.b end
      said[i.b] = item(p, s, a, i)
    end
  end
  abandon(names)
  for n, b in ipairs(names) do names[n] = quote(b) .. ':' .. said[b] end
  local more = {',"clear":', tostring(a.clear), ',"buckets":{', concat(names, ','), '}'}
  if #a.moved > 0 then
    more[#more + 1] = ',"moved":' .. quoted(a.moved)
    a.moved = {}
  end
  if op.ack < l.version then more[#more + 1] = ',"members":' .. memberList() end
  local out = reply('OK', concat(more))
  put('r:' .. s, out)
  return out
end, function(op)
  local fields = {'a:' .. op.session}
  for _, i in ipairs(some(op.items)) do
    fields[#fields + 1] = 'b:' .. i.b
    fields[#fields + 1] = 'u:' .. i.b
  end
  return fields
end)
