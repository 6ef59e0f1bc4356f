// The pages work without this script. It refreshes them in place, sorts and filters without a reload, and shows
// times in the user's time zone.
//
// Rows do not move while the user is active: changed rows update in place, removed rows fade, and new rows are
// announced. After a period of inactivity, the page adopts the bridge's order again.
(() => {
  "use strict";
  const pause = 5000; // refresh interval, in ms
  const idle = 30000; // inactivity timeout, in ms
  const news = document.getElementById("news");
  const lost = document.getElementById("lost");
  let touched = Date.now();
  let seen = new Date(); // time of the last response from the bridge

  // Times.
  const exact = new Intl.DateTimeFormat(undefined, { dateStyle: "full", timeStyle: "long" });
  const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });
  const dated = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });

  const span = (s) => {
    if (s < 1) return "0s";
    if (s < 120) return Math.floor(s) + "s";
    if (s < 7200) return Math.floor(s / 60) + "m";
    if (s < 172800) return Math.floor(s / 3600) + "h";
    return Math.floor(s / 86400) + "d";
  };

  const sayTimes = (within) => {
    const now = new Date();
    for (const t of within.querySelectorAll("time")) {
      const at = new Date(t.dateTime);
      const today = at.toDateString() === now.toDateString();
      const text = t.dataset.form === "at" ? (today ? clock : dated).format(at) : span((now - at) / 1000) + " ago";
      if (t.textContent !== text) t.textContent = text;
      if (!t.dataset.exact) t.title = t.dataset.exact = exact.format(at);
    }
  };

  // morph updates a DOM tree to match another. whole is true for updates that the user requested, which may move rows.
  const fields = "input, select, textarea";
  const morph = (old, next, whole) => {
    if (old.nodeType !== next.nodeType || old.nodeName !== next.nodeName) {
      old.replaceWith(next);
      return;
    }
    if (old.nodeType !== Node.ELEMENT_NODE) {
      if (old.data !== next.data) old.data = next.data;
      return;
    }
    if (old.matches(fields)) {
      // Preserve the user's input.
      if (!whole || old === document.activeElement) return;
      if (old.matches("select")) old.replaceChildren(...[...next.options].map((o) => new Option(o.text, o.value)));
      old.value = next.value;
      old.checked = next.checked;
      return;
    }
    // Fields with equal markup can have different values.
    if (old.isEqualNode(next) && !(whole && old.querySelector(fields))) return;
    // Only the user opens and closes a section.
    for (const { name } of [...old.attributes]) {
      if (!next.hasAttribute(name) && name !== "open") old.removeAttribute(name);
    }
    for (const { name, value } of [...next.attributes]) {
      if (old.getAttribute(name) !== value && name !== "open") old.setAttribute(name, value);
    }
    if (old.hasAttribute("data-keyed")) {
      rows(old, next, whole);
      return;
    }
    const now = [...old.childNodes];
    const then = [...next.childNodes];
    then.forEach((n, i) => (now[i] ? morph(now[i], n, whole) : old.append(n)));
    now.slice(then.length).forEach((n) => n.remove());
  };

  let unseen = 0;
  const rows = (old, next, whole) => {
    const now = new Map([...old.children].map((row) => [row.dataset.key, row]));
    const then = [...next.children];
    // A list that was or becomes empty must agree with its heading at once.
    if (whole || Date.now() - touched > idle || !now.size || !then.length) {
      old.replaceChildren(...then.map((row) => {
        const there = now.get(row.dataset.key);
        if (!there) return row;
        morph(there, row, whole);
        return there;
      }));
      return;
    }
    for (const row of then) {
      const there = now.get(row.dataset.key);
      if (there) morph(there, row, whole);
      else unseen++;
      now.delete(row.dataset.key);
    }
    for (const row of now.values()) row.classList.add("gone");
  };

  const announce = () => {
    if (unseen === 0) {
      if (news.childNodes.length) news.replaceChildren();
      return;
    }
    const text = unseen === 1 ? "1 new entry" : unseen + " new entries";
    if (news.firstChild && news.firstChild.textContent === text) return;
    const words = document.createElement("span");
    words.textContent = text;
    const show = document.createElement("button");
    show.className = "button";
    show.textContent = "Show";
    show.addEventListener("click", () => look(true));
    news.replaceChildren(words, show);
  };

  const say = (text, link) => {
    if (!text) {
      lost.hidden = true;
      return;
    }
    if (!lost.hidden && lost.dataset.text === text) return;
    lost.dataset.text = text;
    lost.replaceChildren(text);
    if (link) {
      const a = document.createElement("a");
      a.href = link;
      a.textContent = "Log in";
      lost.append(" ", a);
    }
    lost.hidden = false;
  };

  // A newer refresh supersedes an older one. For a sort, the bridge may use its cached account list instead of
  // querying the other bridges.
  let asked = 0;
  let whole = false; // true while a requested reorder is pending
  const look = async (reorders, sorts) => {
    whole ||= reorders;
    const parts = [...document.querySelectorAll("[data-refresh]")];
    const mine = ++asked;
    for (const part of parts) {
      let answer, text;
      try {
        answer = await fetch(part.dataset.from || location.href,
          { headers: { Accept: "text/html", "Cache-Control": sorts ? "max-age=10" : "no-cache" }, signal: AbortSignal.timeout(15000) });
        text = await answer.text();
      } catch {
        if (mine === asked) say("Cannot reach the bridge. Showing data from " + clock.format(seen) + ".");
        return;
      }
      if (mine !== asked) return;
      if (answer.redirected && new URL(answer.url).pathname.endsWith("/login")) {
        say("Your session has expired.", "/console/login?to=" + encodeURIComponent(location.pathname + location.search));
        return;
      }
      const page = new DOMParser().parseFromString(text, "text/html");
      const next = page.getElementById(part.id);
      if (!answer.ok || !next) {
        say("Failed to refresh this page. Showing data from " + clock.format(seen) + ".");
        return;
      }
      sayTimes(next);
      unseen = 0;
      morph(part, document.adoptNode(next), whole);
      announce();
      if (whole) document.title = page.title;
    }
    whole = false;
    seen = new Date();
    say("");
  };

  const go = (address, replace) => {
    if (replace) history.replaceState(null, "", address);
    else history.pushState(null, "", address);
    return look(true, true);
  };

  document.addEventListener("click", (event) => {
    const link = event.target.closest("a[data-swap]");
    if (link && !event.ctrlKey && !event.metaKey && !event.shiftKey && event.button === 0) {
      event.preventDefault();
      go(link.href);
    }
    const copy = event.target.closest("button[data-copy]");
    if (copy) {
      const text = document.getElementById(copy.dataset.copy);
      navigator.clipboard.writeText(text.textContent).then(
        () => { copy.textContent = "Copied"; },
        () => { getSelection().selectAllChildren(text); });
    }
  });

  // Filters.
  let typing;
  const filter = (form, wait) => {
    clearTimeout(typing);
    typing = setTimeout(() => {
      const query = new URLSearchParams([...new FormData(form)].filter(([, value]) => value !== ""));
      go(form.action.split("?")[0] + (query.size ? "?" + query : ""), true);
    }, wait);
  };
  document.addEventListener("input", (event) => {
    const form = event.target.closest("form[data-swap]");
    if (form) filter(form, event.target.matches("select, [type=checkbox]") ? 0 : 150);
  });
  document.addEventListener("submit", (event) => {
    if (event.target.matches("form[data-swap]")) {
      event.preventDefault();
      filter(event.target, 0);
    } else {
      // Prevent double submission.
      for (const button of event.target.querySelectorAll("button")) setTimeout(() => { button.disabled = true; });
    }
  });
  addEventListener("pageshow", () => {
    for (const button of document.querySelectorAll("button:disabled")) button.disabled = false;
  });
  addEventListener("popstate", () => look(true));

  // Dropped or selected files are read into the form, where the user can review them.
  const read = async (field, file) => { field.value = await file.text(); };
  for (const field of document.querySelectorAll("textarea[data-drop]")) {
    field.addEventListener("dragover", (event) => event.preventDefault());
    field.addEventListener("drop", (event) => {
      if (!event.dataTransfer.files.length) return;
      event.preventDefault();
      read(field, event.dataTransfer.files[0]);
    });
    const chosen = document.getElementById(field.dataset.drop);
    chosen.closest("p").hidden = false;
    chosen.addEventListener("change", () => chosen.files.length && read(field, chosen.files[0]));
  }

  document.addEventListener("keydown", (event) => {
    const search = document.querySelector("main input[type=search]") || document.querySelector("input[type=search]");
    if (event.key === "/" && search && !event.target.matches("input, textarea, select")) {
      event.preventDefault();
      search.focus();
      search.select();
    }
  });
  for (const what of ["pointermove", "pointerdown", "keydown", "wheel"]) {
    addEventListener(what, () => { touched = Date.now(); }, { passive: true });
  }

  sayTimes(document);
  setInterval(() => sayTimes(document), 1000);
  const next = async () => {
    if (!document.hidden && document.querySelector("[data-refresh]")) await look(false);
    setTimeout(next, pause);
  };
  setTimeout(next, pause);
  document.addEventListener("visibilitychange", () => document.hidden || look(false));
})();
