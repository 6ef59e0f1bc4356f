// Measures WCAG contrast. axe-core does not measure icons, placeholders, generated text or closed details.
const themes = ['before 2026.4', 'light', 'main-light', 'dark'];
const minTextContrast = 4.5;
const minGraphicContrast = 3;

const canvas = new OffscreenCanvas(1, 1).getContext('2d', { willReadFrequently: true });

/** Returns the relative luminance of colors that are painted over each other, the last one on top. */
function luminance(colors) {
  for (const color of colors) {
    canvas.fillStyle = color;
    canvas.fillRect(0, 0, 1, 1);
  }
  const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data]
    .map((value) => value / 255)
    .map((value) => (value <= 0.04045 ? value / 12.92 : ((value + 0.055) / 1.055) ** 2.4));
  return 0.2126 * r + 0.7152 * g + 0.0722 * b;
}

const hasText = (element) => [...element.childNodes].some((node) => node instanceof Text && node.data.trim());

const listBackgrounds = (element) =>
  element ? [...listBackgrounds(element.parentElement), getComputedStyle(element).backgroundColor] : [];

/** Yields each color that an element paints, with the colors behind it and the contrast that it needs. */
function* listColors(element) {
  const style = getComputedStyle(element);
  const behind = listBackgrounds(element);
  if (hasText(element)) {
    yield ['text', style.color, behind, minTextContrast];
  }
  if (element.placeholder) {
    yield ['placeholder', getComputedStyle(element, '::placeholder').color, behind, minTextContrast];
  }
  const after = getComputedStyle(element, '::after');
  if (after.content !== 'none') {
    yield ['generated text', after.color, [...behind, after.backgroundColor], minTextContrast];
  }
  if (element.matches('.fl-icon:not(.fl-wait)')) {
    yield ['symbol', style.stroke, behind, minTextContrast];
  }
  if (element.matches('.fl-icon, .fl-bar > *')) {
    const edge = style.borderStyle === 'none' ? style.backgroundColor : style.borderColor;
    yield ['shape', edge, listBackgrounds(element.parentElement), minGraphicContrast];
  }
}

/** Returns one of each set of elements that the styles cannot distinguish, because a group can have 1,000 clusters. */
function listDistinctElements() {
  const elements = document.querySelectorAll('.fl-root, .fl-root *, .fl-account-label, .fl-state-unknown .band-active');
  const path = (e) => (e ? `${path(e.parentElement)} ${e.localName}.${e.classList} ${e.ariaPressed}` : '');
  return [...new Map([...elements].map((e) => [path(e) + hasText(e), e])).values()];
}

/** Returns a line for each color of the plugin that has too little contrast in a theme. */
window.findLowContrast = () => {
  const elements = listDistinctElements();
  const problems = new Set();
  for (const theme of themes) {
    document.documentElement.dataset.theme = theme;
    for (const element of elements) {
      for (const [part, color, behind, minimum] of listColors(element)) {
        const [a, b] = [luminance(behind) + 0.05, luminance([...behind, color]) + 0.05];
        const ratio = Math.max(a / b, b / a);
        if (ratio < minimum) {
          problems.add(`${theme}: ${part} of <${element.localName} class="${element.classList}">: ${ratio.toFixed(2)}`);
        }
      }
    }
  }
  delete document.documentElement.dataset.theme;
  return [...problems].join('\n');
};
