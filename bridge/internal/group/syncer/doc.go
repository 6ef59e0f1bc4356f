// Package syncer plans the rollout that brings members to the desired state of their group.
package syncer
