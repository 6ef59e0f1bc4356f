// Package scan looks for Kubernetes accounts that Clouddriver has, stored in its database or in another source, and
// keeps dynamic accounts like those that patterns name. What Clouddriver has is the truth, and a scan never changes it;
// that its plugin tells of a change at once (Notice) only saves the wait for the next scan.
//
// Invariants:
//   - only a listing that was read to its end says that an account is not there, and one without any account says it of
//     none that Clouddriver's history does not call deleted;
//   - accounts that somebody gave by the API are left alone, whatever their names;
//   - one bridge at a time looks through a source, as far as the database knows: two that do harm nothing, since rows
//     change by their versions.
//
// Plan and Vanished are pure. Scanner is the shell.
package scan
