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
//
// The admin API, REST and the console share one Budget, so users cannot use up that of Clouddriver's plugin. These are
// the reasons for the other rules, whose values are in package limits:
//   - Ordinary requests include reads, held polls, streams and most deploys, which therefore never wait.
//   - With separate queues, a Secret of 1 MiB does not wait for a bundle of 15 MiB.
//   - With separate stages, a slow sender takes nothing from the requests that have arrived.
//   - The decoded size includes the elements, because a list of empty messages needs a hundred times its length.
//   - A body of unknown length that is not ordinary is received as a request of the maximum size, because requests that
//     reserve in steps could deadlock.
//   - A reservation ends after a minute, or with a rollout's first progress report. Decoding needs several copies of a
//     request, but running needs about one, and can take hours.
//
// For example, if 40 users each send 20 MiB, the bridge handles one request at a time, and a request that has waited
// for 10 seconds gets HTTP 503.
//
// A Budget does not count the manifests of running rollouts, or the messages of agents, which package capacity covers.
// The only body that the admin endpoint accepts from an unauthenticated caller is the login form.
package requestbudget
