package report

import (
	"errors"
	"fmt"
)

// ErrorReason classifies an Error, so that the CLI can choose an exit code.
type ErrorReason int

// The reasons for an Error.
const (
	InvalidOption ErrorReason = iota + 1
	Unreachable
	Denied
	NotFound
)

// Error is a failure with a known reason. Its message includes the fix.
type Error struct {
	Reason  ErrorReason
	Message string
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an Error with a formatted message.
func Errorf(reason ErrorReason, format string, args ...any) error {
	return &Error{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// InvalidOptionf returns an Error with the reason InvalidOption.
func InvalidOptionf(format string, args ...any) error { return Errorf(InvalidOption, format, args...) }

// HasReason reports whether err is an Error with the given reason.
func HasReason(err error, reason ErrorReason) bool {
	var known *Error
	return errors.As(err, &known) && known.Reason == reason
}
