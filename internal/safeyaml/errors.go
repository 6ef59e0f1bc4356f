package safeyaml

import (
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/internal/limits"
)

// rejectionError is the error for input that is not safe to decode.
type rejectionError string

func (e rejectionError) Error() string { return string(e) }

func reject(format string, args ...any) error { return rejectionError(fmt.Sprintf(format, args...)) }

// ErrBusy is the rejection for input that has waited too long for a decoder. The input may be valid, so a caller must
// not skip a check because of this error.
var ErrBusy = reject("too much other large input is being decoded (waited %s); retry later", limits.DecoderQueueTimeout)

// IsRejection reports whether err means that the input exceeds a limit or cannot be measured. Such an error is safe to
// show, because it does not quote the input.
func IsRejection(err error) bool {
	return errors.As(err, new(rejectionError))
}

var (
	errTagDirectives = reject("%%TAG directives expand the input by more than %d MiB; remove the directives",
		limits.ExpansionBytes>>20)
	errTooDense = reject("the YAML has separators for more than %d values; split the input", maxEstimatedNodes)
)

func (b *budget) tooManyValuesError() error {
	if b.hasAliases {
		return reject("more than %d values after expanding aliases; split the input", b.maxValues)
	}
	return reject("more than %d values; split the input", b.maxValues)
}

func (b *budget) expansionError() error {
	const maxMiB = limits.ExpansionBytes >> 20
	if b.hasAliases {
		return reject("aliases, escapes or nesting expand the input by more than %d MiB; "+
			"repeat large values less often, or split the input", maxMiB)
	}
	return reject("escapes or nesting may expand the input by more than %d MiB; split the input", maxMiB)
}
