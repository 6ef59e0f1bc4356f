package diff

import (
	"fmt"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
)

const (
	// maxPatchOperations and maxPatchedBytes are an API server's limits for a JSON patch and for a request.
	maxPatchOperations = 10_000
	maxPatchedBytes    = 3 << 20
	// maxCopyOperations limits how often a patch's intermediate result is encoded.
	maxCopyOperations = 100
)

var errPatchTooLarge = fmt.Errorf("the patch exceeds %d operations, %d copies, or %d MiB after a copy",
	maxPatchOperations, maxCopyOperations, maxPatchedBytes>>20)

// ApplyJSONPatch applies a JSON patch to an object. Each copy operation can double the object's size, so the size is
// checked after each one. The library's own limit is a global variable.
func ApplyJSONPatch(object, patch []byte) ([]byte, error) {
	operations, err := jsonpatch.DecodePatch(patch)
	if err != nil {
		return nil, err
	}
	if len(operations) > maxPatchOperations {
		return nil, errPatchTooLarge
	}

	var applied, copies int
	for i, operation := range operations {
		if operation.Kind() != "copy" {
			continue
		}
		object, err = operations[applied : i+1].Apply(object)
		if err != nil {
			return nil, err
		}
		applied = i + 1
		copies++
		if copies > maxCopyOperations || len(object) > maxPatchedBytes {
			return nil, errPatchTooLarge
		}
	}
	return operations[applied:].Apply(object)
}
