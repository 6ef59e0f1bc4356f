// Package plugin implements the endpoint that Clouddriver's plugin calls on its bridge: fairlead.clouddriver.v1 over
// Connect, on loopback.
//
// Invariants:
//   - a request body is read only if the Host is a loopback name, the method is POST, the content type is JSON and the
//     secret is correct;
//   - once an operation has been passed to the Runner, Execute ends with an Exit frame; an RPC error instead of the
//     first frame means that nothing started;
//   - output is streamed in frames of at most 64 KiB, so a slow plugin slows the operation;
//   - a read with a health check outputs one object, and Exit.health describes that object;
//   - an operation is canceled if its caller disconnects or reads nothing for a minute;
//   - "get namespace" without a selector is served by the bridge itself, so that disconnected agents cannot slow
//     Clouddriver's startup.
package plugin
