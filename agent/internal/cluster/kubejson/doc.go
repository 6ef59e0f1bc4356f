// Package kubejson reads the JSON that an API server sends: lists item by item, watches event by event, and single
// objects.
//
// Invariants:
//   - A stream is never held in memory as a whole, and each object is bounded in size and nesting depth.
//   - Objects decode to the same values as with client-go's decoder, except for a pod in WithInventoryObject.
//   - DecodeForInventory and WithInventoryObject never decode managedFields or a Secret's data.
package kubejson
