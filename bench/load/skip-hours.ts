/** Preloaded into a server: each SIGUSR2 moves its wall clock and its monotonic clock forward by an hour. */
let skippedMs = 0;
const wallMs = Date.now;
const monotonicMs = performance.now.bind(performance);
Date.now = () => wallMs() + skippedMs;
performance.now = () => monotonicMs() + skippedMs;
process.on("SIGUSR2", () => (skippedMs += 3_600_000));
