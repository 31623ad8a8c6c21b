// @ts-check
// Pauses and resumes buckets and clients on all nodes. The nodes check the role for each command.

const commandDialog = /** @type {HTMLDialogElement} */ ($("command"));
const commandButton = /** @type {HTMLButtonElement} */ ($("command-confirm"));
const commandTimeout = 90_000; // longer than the nodes wait for each other
let commandsShown = 0;

/** @param {string} name */
const quoted = (name) => "'" + name.replaceAll("'", "''") + "'";

/**
 * resultOf runs a statement, and returns the nodes' own words.
 * @param {string} statement
 * @returns {Promise<HTMLElement[]>}
 */
const resultOf = async (statement) => {
  try {
    /** @type {{rows: Row[], message: string | null}} */
    const { rows, message } = await command(statement, { signal: AbortSignal.timeout(commandTimeout) });
    return [...rows.map((r) => el("p", "", r.node && el("b", "", r.node + ": "), r.result)), el("p", "soft", message)];
  } catch (e) {
    const unanswered = e instanceof DOMException || e instanceof TypeError;
    return [el("p", "bad", (unanswered ? "No answer, so the command may or may not have run: " : "") + messageOf(e))];
  }
};

/**
 * confirmCommand asks before it runs a statement, and shows the result in the same dialog.
 * @param {string} verb
 * @param {string} subject
 * @param {string} effect
 * @param {string} statement
 */
const confirmCommand = (verb, subject, effect, statement) => {
  const shown = ++commandsShown;
  fill("command-title", verb + " " + subject + "?");
  fill("command-effect", effect);
  fill("command-text", statement);
  fill("command-result");
  fill("command-cancel", "Cancel");
  fill("command-confirm", verb);
  commandButton.hidden = false;
  commandButton.onclick = async () => {
    commandButton.hidden = true;
    fill("command-title", verb + " " + subject);
    fill("command-cancel", "Close");
    $("command-cancel")?.focus();
    fill("command-result", el("p", "soft", "Running. Closing this dialog does not cancel the command."));
    const result = await resultOf(statement);
    if (commandDialog.open && shown === commandsShown) fill("command-result", ...result);
    else fill("notice", el("div", "card", el("code", "", statement), ...result, button("", "Dismiss", {}, () => fill("notice"))));
  };
  commandDialog.showModal();
};
$("command-cancel")?.addEventListener("click", () => commandDialog.close());

/**
 * pauseButtons returns Pause, Resume, or both if the nodes may differ.
 * @param {string} bucket
 * @param {{status?: string}[]} shares
 */
const pauseButtons = (bucket, shares) => [
  shares.some((s) => s.status !== "paused") && button("danger", "Pause", { "aria-label": "Pause bucket " + bucket }, () => confirmCommand("Pause", "bucket " + bucket,
    "On all nodes, running requests and transactions finish. New requests wait until you resume the bucket, and fail after queue_timeout.", "FLEET PAUSE " + quoted(bucket))),
  shares.some((s) => s.status === "paused") && button("", "Resume", { "aria-label": "Resume bucket " + bucket }, () => confirmCommand("Resume", "bucket " + bucket,
    "On all nodes, waiting requests go to the bucket's server again.", "FLEET RESUME " + quoted(bucket))),
];

/** @param {Row} p */
const resumeButton = (p) => button("", "Resume", { "aria-label": "Resume " + p.kind + " " + p.name }, () => confirmCommand("Resume", p.kind + " " + p.name,
  "On all nodes, the waiting logins and requests continue. If this tenant is being moved, resume it only after the move is complete.", "RESUME " + p.kind.toUpperCase() + " " + quoted(p.name)));

const drawPauses = () => fill("pauses", table(fleetState.pauses, [
  ["paused", (/** @type {Row} */ p) => el("span", "name", p.kind + " ", el("b", "", el("bdi", "", p.name)), p.problem && el("span", "name bad", p.problem),
    p.unmatched && el("span", "name hot", "This pause matches no connected client.")), "w"],
  ["by", (/** @type {Row} */ p) => p.paused_by], ["since", (/** @type {Row} */ p) => new Date(p.since).toLocaleString(), "one"],
  ["still active", (/** @type {Row} */ p) => p.active, "n"], ["waiting", (/** @type {Row} */ p) => hot(p.waiting), "n"],
  mayKill && ["action", resumeButton, "act"],
], "No database, user or application is paused.", /** @type {any} */ ({ key: (/** @type {Row} */ p) => p.kind + " " + p.name })));

if (!mayKill) $("pause")?.remove();
$("pause")?.addEventListener("submit", (e) => {
  e.preventDefault();
  const kind = /** @type {HTMLSelectElement} */ ($("pause-kind")).value, name = /** @type {HTMLInputElement} */ ($("pause-name")).value.trim();
  if (!name) return;
  confirmCommand("Pause", kind + " " + name, "On all nodes, open transactions finish. New logins and requests wait until you resume, and fail after queue_timeout.",
    "PAUSE " + kind.toUpperCase() + " " + quoted(name));
});
