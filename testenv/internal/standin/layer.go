package standin

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/fairlead/fairlead/testenv/internal/registry"
)

// layerPrelude creates a layer's root directory, and the functions that add this machine's files to it.
// Libraries go to /usr/lib, because an image has no ld.so.cache with this machine's other directories. The dynamic
// loader keeps its path.
const layerPrelude = `umask 022
mkdir -p root/{bin,usr/bin}
cd root
mkdir -m 1777 tmp
add_libraries() {
  local libraries
  libraries=$(ldd "$@" | grep -v libjli)
  mkdir -p usr/lib
  awk '$2 == "=>" { print $3 }' <<<"$libraries" | sort -u | xargs -r cp -f -t usr/lib
  awk '$1 ~ /^\// && NF == 2 { print $1 }' <<<"$libraries" | sort -u | xargs -r cp -f --parents -t .
}
add_programs() {
  for name; do
    path=$(type -P "$name")
    ln -s "$path" usr/bin
    [[ $name != *sh ]] || ln -s "$path" bin
    add_libraries "$path"
  done
}
`

// layer is a Bash script that fills its working directory. The archive has the targets of symbolic links.
type layer struct {
	script string
	args   []string
	// blob is nil until the first image with this layer is pushed.
	blob *registry.Blob
}

func (l *layer) pack(ctx context.Context) ([]byte, error) {
	dir, err := os.MkdirTemp("", "layer")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	// A JDK can have links to packages that are not installed.
	script := layerPrelude + l.script + "\ntar -chf ../layer.tar --mode=a+rX --exclude=src.zip --ignore-failed-read *"
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-euo", "pipefail", "-c", script, "layer"}, l.args...)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}
	return os.ReadFile(filepath.Join(dir, "layer.tar"))
}
