package textfile

import (
	"fmt"
	"io"
	"os"

	"github.com/fairlead/fairlead/internal/limits"
)

// ErrTooLarge means that a file exceeds limits.FileBytes.
var ErrTooLarge = fmt.Errorf("the input exceeds the limit of %d MiB; specify a smaller file", limits.FileBytes>>20)

// ReadBytes is like os.ReadFile, but stops at limits.FileBytes, because a device or a pipe may never end.
func ReadBytes(file string) ([]byte, error) {
	source, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	return ReadAll(file, source)
}

// ReadAll is like ReadBytes, for an open file such as standard input. name is used only in errors.
func ReadAll(name string, source io.Reader) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(source, limits.FileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(content) > limits.FileBytes {
		return nil, fmt.Errorf("%s: %w", name, ErrTooLarge)
	}
	return content, nil
}
