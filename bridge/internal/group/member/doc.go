// Package member sends the operations of groups to single members.
//
// The router rejects operations beyond its limits, which suits single accounts. A Client instead waits for capacity in
// package admission, where rollouts take turns. The router removes quoted objects and Secret values from its messages.
package member
