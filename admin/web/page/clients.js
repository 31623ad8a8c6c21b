// Finding clients on all nodes, and killing one. The node checks the role again for each command.
const thisNode = document.body.dataset.node, mayKill = document.body.dataset.mayKill === "true";

const nodeOf = (c) => c.node ?? thisNode;
const clientKey = (c) => c.client + " " + nodeOf(c);
const clientLink = (c) => c.client > 0 && !!c.address && button("link num", String(c.client), { title: "Show the details of this client" }, () => showClient(c));
const who = (c) => el("span", "name", el("bdi", "", c.app || "(no application name)"), " ",
  el("span", "soft", ...[c.user, c.database, c.host, c.address].filter(Boolean).flatMap((x, i) => [i > 0 && " · ", el("bdi", "", x)])));
const isWaiting = (c) => c.waits_for === "backend" || c.waits_for === "operator: RESUME";
const activity = (c) => (c.unread_ms > 0 ? "not reading its result" : isWaiting(c) ? "waiting" : c.phase) + (c.in_transaction ? ", in a transaction" : "") + (c.pins ? ", pinned: " + c.pins : "");

/** @param {{client: number, node?: string}} c */
const killButton = (c) => button("danger", "Kill", { "aria-label": "Kill client " + c.client + " on " + nodeOf(c) }, () => confirmKill(c));
const killColumn = mayKill && ["action", (c) => c.client > 0 && c.address && c.phase !== "terminated" && killButton(c), "act"];

// A guess gets no button.
const killBlockerColumn = killColumn && ["action", (c) => c.kill_command && killButton(c), "act"];

/** @param {{confirmed: boolean, likely_blocker: boolean, suspect?: boolean, isCandidate?: boolean, inactive_ms: number, blocked_requests?: number, set_aside?: number}} x */
const holderFinding = (x) => {
  const inactive = x.inactive_ms > 0 ? ", inactive for " + time(x.inactive_ms) : "";
  if (x.confirmed) return el("span", "hot", "head blocker" + inactive + "; blocked requests: " + x.blocked_requests + (x.set_aside ? " (" + x.set_aside + " set aside)" : ""));
  if (x.likely_blocker) return el("span", "hot", "likely blocker (a guess)" + inactive);
  if (x.suspect) return "may hold locks" + inactive;
  return x.isCandidate ? "other candidate" + inactive : "held longest";
};

const confirmKill = (c) => {
  fill("kill-title", "Kill client " + c.client + " on " + nodeOf(c) + "?");
  fill("kill-who", who(c));
  $("kill-confirm").onclick = () => { $("kill").close(); kill(c); };
  $("kill").showModal();
};
$("kill-cancel").onclick = () => $("kill").close();

const notify = (cls, message) => fill("notice", el("p", cls, message, " ", button("", "Dismiss", {}, () => fill("notice"))));

// kill also names the address: a node that restarted has given the id to another client.
const kill = async (c) => {
  const name = "Client " + c.client + " on " + nodeOf(c);
  try {
    const { rows } = await command(c.kill_command ?? "FLEET KILL " + where({ node: nodeOf(c), client: c.client, address: c.address }));
    notify("good", name + (sum(rows, (r) => r.clients) > 0 ? " was killed." : c.kill_command ? " had continued or disconnected, and was not killed." : " had already disconnected."));
    if (found) {
      found.killed.add(clientKey(c));
      drawFound();
    }
  } catch (e) {
    notify("bad", name + ": the kill was not confirmed. " + e.message);
  }
};

let found = null, searches = 0;

const drawFound = () => {
  const { clients, silent, errors, answers, leftOut, rows, killed, at, done } = found;
  fill("search-note", (answers > 0 || !done) && el("p", "soft",
    answers > 0 && (leftOut > 0 ? clients.length + " of " : "") + count(clients.length + leftOut, "client") + " at " + at.toLocaleTimeString() + ". ", !done && "Searching… ",
    leftOut > 0 && (rows ? "Type more of the name, or run FLEET SHOW CLIENTS with a filter and a LIMIT." : button("link", "Show all", {}, () => search(wholeListRows)))),
  silent.length > 0 && el("p", "bad", noAnswer(silent) + " Clients there are not listed."), ...errors.map((e) => el("p", "bad", e)));
  $("found").hidden = clients.length === 0;
  fill("found", table(clients, [
    ["node", (c) => (bucketView.fleet ? nodeButton(nodeOf(c)) : nodeOf(c)), "one"], ["client", clientLink, "n"], ["bucket", (c) => c.bucket, "one"], ["SPID", (c) => c.spid && String(c.spid), "n"], ["who", who, "w"],
    ["state", (c) => activity(c) + (c.why ? ": " + c.why : ""), "w"], ["connected", (c) => time(c.age_ms), "n"],
    killColumn && ["action", (c) => (killed.has(clientKey(c)) ? "killed" : killColumn[1](c)), "act"],
  ], "", { key: clientKey }));
};

const search = async (rows) => {
  const value = $("query").value.trim(), field = $("field").value, mine = ++searches;
  found = null;
  $("found").hidden = true;
  fill("found");
  fill("search-note", value && el("p", "soft", "Searching…"));
  if (!value) return;
  const result = { clients: [], silent: [], errors: [], answers: 0, leftOut: 0, rows, killed: new Set(), at: new Date(), done: false };
  const add = (clients, leftOut) => {
    result.clients = [...new Map([...result.clients, ...clients].map((c) => [clientKey(c), c])).values()].sort((x, y) => byName(x.node, y.node));
    result.leftOut += leftOut;
    if (mine !== searches) return;
    found = result;
    drawFound();
  };
  try {
    await readLines(link({ search: value, field, ...(rows && { n: rows }) }, "fleet"), (a) => {
      if (a.error) result.silent.push([a.node, a.error]);
      else result.answers++;
      add((a.data?.clients ?? []).map((c) => ({ ...c, node: a.node })), a.data?.left_out ?? 0);
    });
  } catch (e) {
    result.errors.push("Search failed: " + e.message);
  }
  result.done = true;
  add([], 0);
};
$("search").onsubmit = (e) => { e.preventDefault(); search(); };
$("query").oninput = () => $("query").value || search();

const searchFor = (field, value) => {
  $("field").value = field;
  $("query").value = value;
  $("query").focus();
  search();
};
