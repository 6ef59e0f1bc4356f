// Package requestbudget limits the total size of the HTTP requests that an endpoint receives and processes at once.
//
// A request passes two stages, each with its own budget. It reserves its declared length while its body arrives, and
// then its decoded size while its handler runs. Each endpoint has its own Budget, for authenticated callers only.
//
// Invariants:
//   - An ordinary request reserves nothing, and a small request never waits for a large one.
//   - A request that is still arriving reserves nothing in the second stage, and no request waits for the first stage
//     while it is in the second. The stages therefore cannot deadlock.
//   - Every wait and every reservation has a deadline.
//   - A rejected request has not reached its handler, so its sender can retry.
package requestbudget
