// Package kubejson reads the JSON that an API server sends: lists item by item, watches event by event, and single
// objects.
//
// Invariants:
//   - A stream is never held in memory as a whole, and each object is bounded in size and nesting depth.
//   - Objects decode to the same values as with client-go's decoder, except for a pod in WithInventoryObject.
//   - A field that the caller's mask does not select is validated, but never decoded.
package kubejson
