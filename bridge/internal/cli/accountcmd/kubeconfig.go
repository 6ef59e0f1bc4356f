package accountcmd

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/fairlead/fairlead/internal/kubeconfig"
)

// inlineKubeconfig returns what a context ("": the current one) of a kubeconfig needs, with the content of the files
// that it names: no other machine has them.
func inlineKubeconfig(file, context string) (string, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	parsed, err := kubeconfig.Read(content)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	selected, err := parsed.Context(context)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	selected.Below(filepath.Dir(file))
	if err := selected.Inline(); err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	text, err := selected.Marshal()
	return string(text), err
}
