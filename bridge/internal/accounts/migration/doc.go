// Package migration moves accounts over, wave by wave, and back: those of the Armory Scale Agent, and those that
// Clouddriver
// serves by itself.
//
// What an account is now and what it becomes is a Plan of Facts: pure. Service is the shell: it reads what is there
// (the Armory Scale Agent's tables, which nothing here ever writes, what Clouddriver has, and our own), has package
// dynamic do what a step says, and keeps a record of it in fairlead_wave.
//
// Invariants:
//   - an account is in one wave at a time, which the database decides: two people never move one account;
//   - what is done is written before and after, so that a wave that was interrupted is continued, and a second time
//     changes nothing;
//   - taking a wave back undoes what that wave did and nothing else: what was changed since is left to a person,
//     except of accounts that follow Clouddriver's own.
package migration
