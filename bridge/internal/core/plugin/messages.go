package plugin

import (
	"fmt"
	"slices"

	"connectrpc.com/connect"
)

// MaxTaskIDLength is the width of the database columns that store the IDs of tasks and role syncs.
const MaxTaskIDLength = 64

// ValidateIDs returns an InvalidArgument error unless each ID of a field has 1 to maxLength characters.
func ValidateIDs(field string, maxLength int, ids ...string) error {
	if slices.ContainsFunc(ids, func(id string) bool { return id == "" || len(id) > maxLength }) {
		return connect.NewError(connect.CodeInvalidArgument,
			fmt.Errorf("%s: an ID must have 1 to %d characters", field, maxLength))
	}
	return nil
}

// ResponseOrUnavailable returns message as a response, or err as an error that lets the plugin retry.
func ResponseOrUnavailable[T any](message *T, err error) (*connect.Response[T], error) {
	if err != nil {
		return nil, connect.NewError(connect.CodeUnavailable, err)
	}
	return connect.NewResponse(message), nil
}
