// Live reading. The rows come rendered from the broker; `records/follow.rs` lists the events.
const button = document.querySelector("button#live[data-stream]");
const list = document.querySelector("#records");
if (button && list) {
  const ROWS_MAX = 100;
  const UNSEEN_MS = 10 * 60 * 1000;
  const RETRY_MS = 5000;
  const told = document.querySelector("#told");
  const counts = document.querySelector("#live-counts");
  const address = new URL(button.dataset.stream, location.href);
  let source, retry, unseen;
  let waiting = [];
  let passed = 0;

  const isOn = () => button.getAttribute("aria-pressed") === "true";
  const records = (number) => `${number.toLocaleString("en")} ${number === 1 ? "record" : "records"}`;
  const tell = (text) => { if (told.textContent !== text) told.textContent = text; };
  const running = () => tell("Live: new records appear on top. Opening one holds the list.");

  const show = () => {
    const isHeld = list.querySelector(".record[open]") || list.contains(document.activeElement);
    if (!isHeld && waiting.length) {
      list.hidden = false;
      document.querySelector("#no-records")?.remove();
      for (const row of waiting.splice(0)) list.firstElementChild.after(row);
      const old = [...list.querySelectorAll(".record")].slice(ROWS_MAX);
      for (const row of old) row.remove();
      const foot = document.querySelector("#record-pages");
      // Its link continues below the rows that were just removed.
      if (old.length) foot?.replaceChildren("Reload the page to see earlier records.");
      else foot?.querySelector(".summary")?.replaceChildren();
    }
    // Apart from `#told`, so that a screen reader does not announce each number.
    counts.textContent = [
      waiting.length ? `${records(waiting.length)} waiting while a record is open or has the focus.` : "",
      passed ? `${records(passed)} passed over to keep up.` : "",
    ].join(" ").trim();
  };

  const disconnect = () => { source?.close(); clearTimeout(retry); };
  const stop = (text) => {
    disconnect();
    button.setAttribute("aria-pressed", "false");
    tell(text);
  };

  const connect = () => {
    source = new EventSource(address);
    const on = (name, handle) => source.addEventListener(name, handle);
    on("rows", (event) => {
      address.searchParams.set("after", event.lastEventId);
      for (const row of new DOMParser().parseFromString(event.data, "text/html").body.children) {
        row.classList.add("is-new");
        waiting.push(row);
      }
      passed += Math.max(waiting.length - ROWS_MAX, 0);
      waiting = waiting.slice(-ROWS_MAX);
      show();
    });
    on("passed", (event) => { passed += Number(event.data); show(); });
    on("trouble", (event) => (event.data ? tell(`Live, but ${event.data}. Trying again.`) : running()));
    on("wait", (event) => {
      disconnect();
      tell(`Please wait: ${event.data}. Live reading starts when one of them leaves.`);
      retry = setTimeout(connect, RETRY_MS);
    });
    on("end", (event) => stop(`Live reading stopped: ${event.data}.`));
    on("error", () => stop("Live reading stopped: the connection to the broker ended."));
  };

  const watch = () => {
    clearTimeout(unseen);
    if (!document.hidden) return;
    unseen = setTimeout(() => isOn() && stop("Live reading stopped after 10 minutes in the background."), UNSEEN_MS);
  };

  button.addEventListener("click", () => {
    if (isOn()) return stop("Live reading stopped.");
    button.setAttribute("aria-pressed", "true");
    tell("Connecting…");
    connect();
    watch();
  });
  list.addEventListener("toggle", show, true);
  list.addEventListener("focusout", () => setTimeout(show));
  // A row that was closed with the mouse keeps the focus, and would go on holding the list.
  list.addEventListener("click", (event) => {
    const summary = event.target.closest(".record[open] > summary");
    if (event.detail > 0) summary?.blur();
  });
  document.addEventListener("visibilitychange", watch);
  addEventListener("pagehide", () => isOn() && stop("Live reading stopped."));
  if (location.hash === "#live") button.click();
}
