// Package planset holds the plan of each member for one change.
//
// Values are substituted after planning, so that Clouddriver chooses one version number for all members. A member never
// gets another member's values, and a resumed rollout keeps the values that it started with.
package planset
