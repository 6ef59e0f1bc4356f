// Package faultnet simulates the network between an agent and its bridges, including its failures: a layer 4 load
// balancer, a proxy that closes old or idle connections, a NAT that silently drops its mappings, and a partitioned,
// half-open, slow or lossy network.
//
// A Proxy listens on a loopback address and forwards connections to its targets round-robin. Faults can be changed at
// run time and also affect open connections. The proxy works at the TCP level, so a lost packet appears as a
// retransmission delay. Bytes that a half-open connection drops are lost permanently, so such a connection never
// recovers.
package faultnet
