package standin

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// The fake ldd finds a library outside the loader's default directories, as on a machine with its own GCC.
func TestLayer_PutsLibrariesWhereTheLoaderFindsThem(t *testing.T) {
	t.Parallel()
	l := layer{args: []string{t.TempDir()}, script: `
echo library >"$1/libstdc++.so.6"
echo loader >"$1/ld-linux.so.2"
dir=$1
ldd() {
  printf '/usr/bin/program:\n\tlinux-vdso.so.1 (0x1)\n'
  printf '\tlibstdc++.so.6 => %s/libstdc++.so.6 (0x2)\n\t%s/ld-linux.so.2 (0x3)\n' "$dir" "$dir"
}
add_libraries /usr/bin/program`}
	archive, err := l.pack(t.Context())
	must.NoError(t, err)

	files := map[string]bool{}
	for reader := tar.NewReader(bytes.NewReader(archive)); ; {
		header, err := reader.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		must.NoError(t, err)
		files["/"+header.Name] = true
	}
	for _, want := range []string{"/usr/lib/libstdc++.so.6", l.args[0] + "/ld-linux.so.2"} {
		if !files[want] {
			t.Errorf("the layer lacks %s: %v", want, files)
		}
	}
}
