// Package stagetest runs random sequences of pipeline stages on a group, and checks outcomes that a user relies on.
//
// A sequence has either a Deployment, which it deploys, patches, undoes and autoscales, or versioned ReplicaSets, which
// it changes through dynamic targets. Stages are aborted, skip a disconnected member, and run again.
//
// The generator, the steps, the oracle and a fake of Clouddriver's plugin are the same in every Environment. Package
// group runs many sequences on fake clusters, and integration/convergence runs a few on real API servers.
//
// The oracle reads only the clusters and the results that a user sees. It must import no code of the bridge. Where a
// stage is ambiguous, it accepts both a refusal and every result that keeps the properties.
package stagetest
