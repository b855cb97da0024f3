// One list, newest first, from several paged routes.
import { api } from "../kit.js";

const PAGE_ROWS = 25;
const UNAVAILABLE = "a part of the venue does not answer.";
const READS_MAX = 20;

const isSpent = ({ rows, pageToken }) => !rows.length && pageToken !== undefined;

async function read(cursor) {
  const { source, query, pageToken } = cursor;
  try {
    const page = await api("GET", `${source.path}&${new URLSearchParams({ ...query, pageToken })}`);
    cursor.rows = page[source.field].flatMap(source.entry);
    cursor.pageToken = page.nextPageToken || undefined;
    cursor.since ??= page.completeSince;
    if (page.unavailableShards) cursor.problem = UNAVAILABLE;
  } catch (error) {
    if (error.oldestNs && error.oldestNs !== query.startNs) {
      cursor.query = { ...query, startNs: error.oldestNs };
      cursor.since = error.oldestNs / 1e6;
    } else {
      cursor.pageToken = undefined;
      cursor.problem = error.status >= 500 ? UNAVAILABLE : error.message;
    }
  }
}

function gapOf({ source: { name }, problem, since }) {
  if (problem) return `${name} may be missing: ${problem}`;
  return since
    ? `${name} before ${new Date(since).toISOString().slice(0, 10)} are in your statements.`
    : [];
}

/** A source is `{name, path, field, entry(row)}`; `entry` gives one with a `time`, or [] for none. */
export const firstCursors = (sources, query) =>
  sources.map((source) => ({ source, query, rows: [], pageToken: "" }));

/** `{rows, gaps, isIncomplete, next}`: a page, what it lacks, and the cursors of the following one. */
export async function mergedPage(from) {
  const [cursors, rows] = [from.map((cursor) => ({ ...cursor, rows: [...cursor.rows] })), []];
  const newest = (cursor) => (cursor.rows.length ? Date.parse(cursor.rows[0].time) : 0);
  const hasMore = () => cursors.some((cursor) => cursor.rows.length || isSpent(cursor));
  for (let reads = 0; rows.length < PAGE_ROWS && reads < READS_MAX && hasMore();) {
    if (cursors.some(isSpent)) {
      await Promise.all(cursors.filter(isSpent).map(read));
      reads++;
    } else rows.push(cursors.reduce((a, b) => (newest(b) > newest(a) ? b : a)).rows.shift());
  }
  const isIncomplete = cursors.some(({ problem }) => problem);
  return { rows, gaps: cursors.flatMap(gapOf), isIncomplete, next: hasMore() && cursors };
}
