package link

import "errors"

// ErrFull means that the limit on open operations has been reached.
var ErrFull = errors.New("too many operations are in progress")

// ErrAccountFull means that the limit on open operations for one account has been reached.
var ErrAccountFull = errors.New("too many operations are in progress for this account")

// ErrDuplicate means that an operation with the same ID is already open.
var ErrDuplicate = errors.New("an operation with this ID is already in progress")

// ProtocolError describes how an agent violated the protocol for an operation.
type ProtocolError struct {
	Operation string
	What      string
}

func (e *ProtocolError) Error() string { return "operation " + e.Operation + ": " + e.What }
