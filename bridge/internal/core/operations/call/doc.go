// Package call defines the contract between the code that accepts an operation (the plugin endpoint and the admin API)
// and the code that runs it (the router and groups).
//
// Invariants:
//   - the package imports no other package of the bridge, so neither side depends on the other;
//   - context values are optional: CallerOf, GroupOf and ResumptionOf return the zero value if none was set.
package call
