// Loads the console. It has no static import, so that it runs even if another script fails to arrive.
const RELOADS_MAX = 4;
const PAUSE_MS = 2000;

/** A browser never fetches a failed module again, so only a reload gets over a network change. */
async function loadOrReload(part, load) {
  const key = `reloads:${part}`;
  const reloads = Number(sessionStorage.getItem(key));
  sessionStorage.removeItem(key);
  try {
    return await load();
  } catch (error) {
    if (reloads >= RELOADS_MAX) throw error;
    sessionStorage.setItem(key, reloads + 1);
    setTimeout(() => location.reload(), reloads * PAUSE_MS);
  }
}

async function loadShell() {
  const { startConsole } = await import("./app.js");
  startConsole(loadOrReload);
}

loadOrReload("shell", loadShell).catch((error) => {
  document.getElementById("app").textContent =
    `The console did not load; reload the page. ${error}`;
});
