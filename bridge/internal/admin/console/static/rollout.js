// Keyboard navigation in long lists of clusters, and the countdown of a soak. The pages work without this script.
(() => {
  "use strict";

  // neighbor returns the link in the next row in a direction (1 or -1) that is closest to the link at index.
  const neighbor = (links, index, direction) => {
    const from = links[index].getBoundingClientRect();
    let best = links[index], row, distance = Infinity;
    for (let i = index + direction; links[i]; i += direction) {
      const to = links[i].getBoundingClientRect();
      if (to.top === from.top) continue;
      if (to.top !== (row ??= to.top)) break;
      if (Math.abs(to.left - from.left) < distance) [best, distance] = [links[i], Math.abs(to.left - from.left)];
    }
    return best;
  };

  document.addEventListener("keydown", (event) => {
    if (event.key === "Escape") document.querySelector(".ro-close")?.click();
    const list = event.target.closest?.(".ro-cells[role=toolbar], .ro-names [role=toolbar]");
    if (!list || event.altKey || event.ctrlKey || event.metaKey) return;
    const links = [...list.children];
    const index = links.indexOf(event.target);
    const next = {
      ArrowLeft: () => links[Math.max(index - 1, 0)],
      ArrowRight: () => links[Math.min(index + 1, links.length - 1)],
      ArrowUp: () => neighbor(links, index, -1),
      ArrowDown: () => neighbor(links, index, 1),
      Home: () => links[0],
      End: () => links.at(-1),
    }[event.key]?.();
    // A refresh restores the bridge's tab stop, so move the stop for every key. The Tab key then leaves the list.
    for (const link of list.querySelectorAll("a:not([tabindex='-1'])")) link.tabIndex = -1;
    (next ?? event.target).tabIndex = 0;
    if (next) {
      event.preventDefault();
      next.focus();
    }
  });

  // Closing the details of a cluster returns the focus to its cell.
  document.addEventListener("click", (event) => {
    if (event.target.closest(".ro-close")) event.target.closest(".ro-step").querySelector("[aria-current]")?.focus();
  });

  // The bridge saves the time left every few seconds. The countdown runs at most maxLead ms ahead of the last saved
  // value, so it stops if the soak does.
  const maxLead = 12000;
  let soak;
  const countDown = () => {
    const timer = document.querySelector(".ro-soaking [data-left]");
    if (!timer) return;
    const step = timer.closest(".ro-step").id;
    const saved = Number(timer.dataset.left);
    const now = performance.now();
    const counted = soak?.step === step ? soak.left - (now - soak.at) : saved;
    soak = { step, at: now, left: Math.min(saved, Math.max(counted, saved - maxLead, 1000)) };
    const seconds = Math.ceil(soak.left / 1000);
    const text = (seconds >= 60 ? Math.floor(seconds / 60) + "m" : "") + (seconds % 60) + "s of " + timer.dataset.total + " left";
    if (timer.textContent === text) return;
    timer.textContent = text;
    const bar = timer.previousElementSibling;
    bar.value = bar.max - soak.left;
  };
  if (document.querySelector(".ro-progress")) {
    countDown();
    setInterval(countDown, 250);
    // A refresh writes the bridge's rounded text. Replace it before it is painted.
    new MutationObserver(countDown).observe(document.getElementById("main"), { subtree: true, childList: true, characterData: true });
  }
})();
