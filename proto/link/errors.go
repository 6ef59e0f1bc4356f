package link

import "errors"

// ErrFull: the tracker holds as many operations as it may.
var ErrFull = errors.New("too many operations are in progress")

// ErrAccountFull: it holds as many of one account as it may.
var ErrAccountFull = errors.New("too many operations are in progress for this account")

// ErrDuplicate: an operation of that id is open.
var ErrDuplicate = errors.New("an operation with this ID is already in progress")

// ProtocolError says how an agent broke the protocol of an operation.
type ProtocolError struct {
	Operation string
	What      string
}

func (e *ProtocolError) Error() string { return "operation " + e.Operation + ": " + e.What }
