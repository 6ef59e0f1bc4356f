// Package rolloutstatus describes and lists the rollouts that a user of the admin API may see.
package rolloutstatus
