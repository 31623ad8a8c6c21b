// @ts-check
// Marks the whole page as old when the node stops answering, and asks for a login that the node no longer accepts.

const oldAfterMS = 4000; // twice the interval of the slower poll

/** Both clocks are read, because the monotonic one may stop while the device sleeps, and the other can be set back. */
const clocks = () => ({ wall: Date.now(), monotonic: performance.now() });

/** The latest answer to each poll, and why the latest request has failed. */
const feeds = { overview: { at: clocks(), failure: "" }, status: { at: clocks(), failure: "" } };
let loginRejected = false;

/** @param {keyof typeof feeds} feed */
const noteAnswer = (feed) => {
  feeds[feed] = { at: clocks(), failure: "" };
  drawFreshness();
};

/**
 * @param {keyof typeof feeds} feed
 * @param {unknown} error
 */
const noteFailure = (feed, error) => {
  feeds[feed].failure = messageOf(error);
  // Every role may poll, so a refusal means that the credentials are wrong. Each repetition would be a failed login.
  loginRejected ||= error instanceof Error && [401, 403, 429].includes(Number(error.cause));
  drawFreshness();
};

// Only a navigation makes the browser prompt for a password. The address loses any outdated token.
const signIn = () => location.replace(location.origin + location.pathname);

const drawFreshness = () => {
  const now = clocks(), all = Object.values(feeds);
  const age = Math.max(...all.flatMap(({ at }) => [now.wall - at.wall, now.monotonic - at.monotonic]));
  const failure = all.map((f) => f.failure).find(Boolean), isOld = loginRejected || failure !== undefined || age > oldAfterMS;
  const since = new Date(now.wall - age).toLocaleTimeString();
  document.body.classList.toggle("old", isOld);
  fill("live", isOld ? "as of " + since : "live, " + new Date(feeds.overview.at.wall).toLocaleTimeString());
  const cause = loginRejected ? "The node no longer accepts your password or token. " : "No answer from the node" + (failure ? " (" + failure.slice(0, 200) + ")." : ".");
  fill("old", isOld && el("p", "", el("b", "", "All figures are old, from " + since + ". "), cause, loginRejected && button("", "Sign in again", {}, signIn)));
};

setInterval(drawFreshness, 250);
document.addEventListener("visibilitychange", drawFreshness);
