// Returns to the same place after a reload or a step in the history. The browser tries that before the data has loaded.
import {$} from './dom.js';

// The distance from the top, or the id of a section. It is null once the page has scrolled there.
let scrollTarget = null;

/// Chooses the place that the history entry has stored, or else `fallback`, which is null to stay.
export function aimScroll(fallback) {
  scrollTarget = window.history.state?.top ?? fallback;
  if (!scrollTarget) finishScroll();  // The top needs no content.
}

/// Scrolls to the chosen place. Call it when the content has been drawn.
export function finishScroll() {
  if (scrollTarget === null) return;
  if ($(scrollTarget)) $(scrollTarget).scrollIntoView();
  else window.scrollTo(0, +scrollTarget || 0);
  scrollTarget = null;
}

function storeScroll() {
  if (scrollTarget === null) window.history.replaceState({top: window.scrollY}, '');
}

window.history.scrollRestoration = 'manual';
for (const kind of ['wheel', 'touchmove']) document.addEventListener(kind, () => { scrollTarget = null; });
for (const kind of ['scrollend', 'click', 'submit']) document.addEventListener(kind, storeScroll);
