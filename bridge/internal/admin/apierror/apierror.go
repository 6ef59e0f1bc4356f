// Package apierror writes and reads the typed detail of the admin API's errors, for handlers and their clients.
package apierror

import (
	"errors"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// NotFound returns a Connect error whose reason code identifies what was not found.
func NotFound(reason reasoncode.Code, err error) error {
	return New(connect.CodeNotFound, err, &adminv1.ErrorDetail{ReasonCode: string(reason)})
}

// New returns a Connect error with a detail. It omits a detail that cannot be encoded.
func New(code connect.Code, err error, detail *adminv1.ErrorDetail) error {
	result := connect.NewError(code, err)
	if encoded, err := connect.NewErrorDetail(detail); err == nil {
		result.AddDetail(encoded)
	}
	return result
}

// Detail returns the detail of a Connect error, or nil.
func Detail(err error) *adminv1.ErrorDetail {
	if rpcErr, ok := errors.AsType[*connect.Error](err); ok {
		for _, encoded := range rpcErr.Details() {
			value, _ := encoded.Value() // A detail of an unknown type is skipped.
			if detail, ok := value.(*adminv1.ErrorDetail); ok {
				return detail
			}
		}
	}
	return nil
}
