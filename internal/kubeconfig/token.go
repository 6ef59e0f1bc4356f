package kubeconfig

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/fairlead/fairlead/internal/textfile"
)

// ParseToken returns the bearer token in content. It removes all white space, which can only come from line wrapping.
func ParseToken(content []byte) (string, error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return "", err
	}
	trimmed := strings.TrimSpace(string(text))
	if first, _, more := strings.Cut(trimmed, " "); more && strings.EqualFold(first, "bearer") {
		return "", errors.New(`unexpected "Bearer" prefix; remove the prefix, because clients add it automatically`)
	}
	token := strings.Join(strings.Fields(trimmed), "")
	for i, r := range token {
		if r > unicode.MaxASCII || unicode.IsControl(r) {
			return "", fmt.Errorf("invalid character %U at position %d; copy the token again", r, i+1)
		}
	}
	return token, nil
}
