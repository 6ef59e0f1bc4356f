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
	read, err := kubeconfig.Read(content)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	chosen, err := read.Context(context)
	if err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	chosen.Below(filepath.Dir(file))
	if err := chosen.Inline(); err != nil {
		return "", fmt.Errorf("%s: %w", file, err)
	}
	text, err := chosen.Marshal()
	return string(text), err
}
