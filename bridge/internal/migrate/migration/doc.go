// Package migration migrates accounts in waves, and rolls them back. It handles the accounts of the Armory Scale Agent
// and those of Clouddriver's built-in provider.
//
// Plan is a pure function that computes the step for each account from a PlanInput. Service does the I/O. It reads the
// Armory Scale Agent's tables, which it never writes, and the accounts of Clouddriver and Fairlead. It runs each step
// through package dynamic and records it in fairlead_wave.
//
// Invariants:
//   - An account is in at most one wave. The database enforces this, so two users cannot migrate the same account.
//   - Each step is recorded before and after it runs, so an interrupted wave can be resumed, and repeating a wave
//     changes nothing.
//   - A rollback undoes only what its wave did. An account that was modified later is left for a user to resolve,
//     unless it is synced from Clouddriver.
package migration
