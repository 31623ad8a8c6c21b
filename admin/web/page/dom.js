// Building and updating the page, and requests to the node. Clients choose their own names, so
// every string enters the page through text(), never as markup.
const $ = (id) => document.getElementById(id);
const sum = (list, f) => list.reduce((n, x) => n + (f(x) || 0), 0);
const count = (n, noun) => n.toLocaleString("en") + " " + noun + (n === 1 ? "" : "s");

// text escapes control characters and those that reorder the line, as the console does.
const text = (s) => document.createTextNode(String(s).replace(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu, (c) => {
  const code = c.charCodeAt(0);
  return { 9: "\\t", 10: "\\n", 13: "\\r" }[code] ?? (code < 0x80 ? "\\x" + code.toString(16).padStart(2, "0") : "\\u" + code.toString(16).padStart(4, "0"));
}));
const nodesOf = (list) => list.filter((x) => x || x === 0).map((x) => (x instanceof Node ? x : text(typeof x === "number" ? x.toLocaleString("en") : x)));
const withAttributes = (e, attributes) => {
  for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, value);
  return e;
};
const el = (tag, cls, ...inner) => {
  const e = document.createElement(tag);
  if (cls) e.className = cls;
  e.append(...nodesOf(inner));
  return e;
};
const button = (cls, label, attributes, onclick) => Object.assign(withAttributes(el("button", cls, label), { type: "button", ...attributes }), { onclick });
const hot = (n) => (n ? el("b", "hot", n) : 0);
const noticeableWaitMS = 1000; // a healthy pool has shorter waits, which get no warning color
const code = (statement) => statement && el("code", "", statement.replace(/\s+/g, " "));

const time = (ms) => {
  if (ms === null || ms === undefined) return "";
  if (ms < 1000) return ms + " ms";
  if (ms < 59950) return (ms / 1000).toFixed(1) + " s";
  const s = Math.round(ms / 1000);
  if (s < 3600) return Math.floor(s / 60) + " min " + (s % 60) + " s";
  return Math.floor(s / 3600) + " h " + Math.floor((s % 3600) / 60) + " min";
};

// patch makes the children of parent equal to wanted. It keeps existing elements, matched by
// data-key or else by position, so that a refresh disturbs no click, selection or scrolling.
const patch = (parent, wanted) => {
  const keyed = new Map([...parent.children].map((c) => [c.dataset.key, c]));
  wanted.forEach((next, i) => {
    const here = parent.childNodes[i] ?? null, key = next.dataset?.key;
    const old = key ? keyed.get(key) : here?.nodeName === next.nodeName && !here.dataset?.key && here;
    keyed.delete(key);
    if (!old || old !== here) parent.insertBefore(old || next, here);
    if (!old) return;
    if (old instanceof Text) {
      if (old.data !== next.data) old.data = next.data;
      return;
    }
    for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name);
    for (const { name, value } of next.attributes) {
      if (name === "style") old.style.cssText = value; // the content security policy forbids the attribute
      else if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    }
    old.onclick = next.onclick;
    patch(old, [...next.childNodes]);
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
};
const fill = (id, ...inner) => {
  const focused = document.activeElement;
  patch($(id), nodesOf(inner));
  if (focused !== document.activeElement && focused?.isConnected) focused.focus({ preventScroll: true }); // its row moved
};

// A column is [title, cell(row), class]; false leaves it out.
const tableRow = (row, columns, key) => withAttributes(
  el("tr", "", ...columns.map(([title, cell, cls]) => withAttributes(el("td", cls, cell(row)), { "data-name": title }))), key ? { "data-key": key } : {});

// table draws rows. On a narrow screen each row becomes a block, or with plain the table scrolls.
const table = (rows, columns, none, { plain, key } = {}) => {
  if (!rows || rows.length === 0) return el("div", "none", none);
  columns = columns.filter(Boolean);
  return el("table", plain ? "" : "fold", el("thead", "", el("tr", "", ...columns.map(([title, , cls]) => el("th", cls, title)))),
    el("tbody", "", ...rows.map((r) => tableRow(r, columns, key?.(r)))));
};

const link = (query, page = "actors") => {
  const q = new URLSearchParams(query), token = new URLSearchParams(location.search).get("token");
  if (token) q.set("token", token);
  return location.origin + location.pathname.replace(/[^/]*$/, page) + "?" + q;
};
// The header stops the node from asking the browser to prompt for a password, which would suspend the request.
const request = async (address, options) => {
  const response = await fetch(address, { cache: "no-store", headers: { "Sluice-Page": "1" }, signal: AbortSignal.timeout(20000), ...options });
  if (!response.ok) throw new Error((await response.text()).trim().slice(0, 2000) || "status " + response.status, { cause: response.status });
  return response;
};
const get = async (query) => (await request(link(query))).json();

// command runs one console command with the viewer's role. Under the page's own referrer policy
// some browsers send "Origin: null", which the node would refuse as cross-site.
const command = async (body, options) => {
  const response = await request(link({ format: "json" }, "console"), { method: "POST", body, referrerPolicy: "strict-origin", ...options });
  const [all] = await response.json();
  return {
    rows: all.filter((r) => !r.node_error),
    silent: all.filter((r) => r.node_error).map((r) => [r.node, r.node_error]),
    message: response.headers.get("Sluice-Message"),
  };
};
const where = (terms) => "WHERE " + Object.entries(terms).map(([key, value]) => key + " = '" + String(value).replaceAll("'", "''") + "'").join(" AND ");

// noAnswer names the nodes that did not answer, grouped by reason.
const noAnswer = (silent) => {
  const byReason = new Map();
  for (const [node, reason] of silent) byReason.set(reason, (byReason.get(reason) ?? new Set()).add(node));
  return "No answer from " + [...byReason].map(([reason, nodes]) => [...nodes].join(", ") + " (" + reason + ")").join("; ") + ".";
};
