// Keeps a status page up to date, and searches while the reader types. The script fetches the page
// again, and replaces the elements that have the attribute `data-live`. It renders nothing itself.
"use strict";

const TIMEOUT_MS = 10000;
const url = new URL(location.href);
let newestRequest = 0;

async function fetchPage() {
  const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  // An error page of a proxy has no such element.
  return page.getElementById("content") ? page : null;
}

// Replacing an element would clear the text that is selected in it, or swallow a click on it.
function isInUse(part) {
  const selection = getSelection();
  const isSelected = !selection.isCollapsed && selection.containsNode(part, true);
  return isSelected || part.matches(":active");
}

async function update() {
  const request = ++newestRequest;
  const page = await fetchPage().catch(() => null);
  if (request !== newestRequest) return;
  document.getElementById("offline").hidden = page !== null;
  document.body.classList.toggle("offline", page === null);
  document.title = page ? page.title : "Weir · The host does not respond";
  if (!page) return;

  const focusedLink = document.activeElement.closest("main a")?.href;
  for (const part of document.querySelectorAll("[data-live]")) {
    const newPart = page.getElementById(part.id);
    if (!part.isEqualNode(newPart) && !isInUse(part)) part.replaceWith(newPart);
  }
  const links = [...document.querySelectorAll("main a")];
  links.find((link) => link.href === focusedLink)?.focus({ preventScroll: true });
}

async function keepUpdating(seconds) {
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
    await update();
  }
}

document.getElementById("search")?.addEventListener("input", (event) => {
  url.searchParams.set("q", event.target.value);
  document.getElementById("kept-search").value = event.target.value;
  history.replaceState(null, "", url);
  update();
});
if (document.body.dataset.updateSeconds) keepUpdating(document.body.dataset.updateSeconds);
