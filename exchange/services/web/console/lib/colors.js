// Colours that stay readable whatever the operator chooses, by the contrast ratio of WCAG 2.
const channels = (hex) => [1, 3, 5].map((at) => Number.parseInt(hex.slice(at, at + 2), 16));
const linear = (part) => (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4);

function brightness(hex) {
  const [red, green, blue] = channels(hex).map((part) => linear(part / 255));
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue + 0.05;
}

/** Black or white, whichever reads better on a colour. */
export const inkOn = (hex) => (brightness(hex) ** 2 > 1.05 * 0.05 ? "#000000" : "#ffffff");

/** A colour, mixed with white until it has the contrast `ratio` on a dark background. */
export function lightened(hex, background, ratio) {
  if (hex === "#ffffff" || brightness(hex) / brightness(background) >= ratio) return hex;
  const lighter = channels(hex).map((part) => Math.ceil(part + (255 - part) / 20));
  return lightened(
    `#${lighter.map((part) => part.toString(16).padStart(2, "0")).join("")}`,
    background,
    ratio,
  );
}
