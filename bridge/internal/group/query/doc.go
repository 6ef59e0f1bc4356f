// Package query serves the reads of a group by merging the responses of its members.
//
// A read includes the responses of all members, or names the members that are missing. A status read skips a member
// only if the last rollout found it healthy and its cached copy confirms that.
package query
