// Package archive reads and writes tar.gz and zip archives in memory. The bytes of an archive depend only on the files
// and the time that the caller passes, and not on the order of the files, the user, the umask or the time zone.
package archive

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"
)

// Unix modes of the files in an archive.
const (
	Regular    = 0o644
	Executable = 0o755
)

// File is a file in an archive. A name that ends with a slash is a directory.
type File struct {
	Name string
	Mode int64
	Data []byte
}

func (f File) isSameExecutable(other File) bool {
	return f.Mode == Executable && other.Mode == Executable && len(f.Data) > 0 && bytes.Equal(f.Data, other.Data)
}

// Find returns the content of the named file, and reports whether the file exists.
func Find(files []File, name string) ([]byte, bool) {
	i := slices.IndexFunc(files, func(f File) bool { return f.Name == name })
	if i < 0 {
		return nil, false
	}
	return files[i].Data, true
}

// sortFiles returns a copy of files sorted by name, which puts directories before their contents. A jar's manifest
// comes first, where java.util.jar.JarInputStream expects it.
func sortFiles(files []File) []File {
	key := func(f File) string {
		if f.Name == "META-INF/" || f.Name == "META-INF/MANIFEST.MF" {
			return "\x00" + f.Name
		}
		return f.Name
	}
	return slices.SortedFunc(slices.Values(files), func(a, b File) int { return strings.Compare(key(a), key(b)) })
}

// TarGz returns a compressed tar archive of files that are owned by root. It stores identical executables once,
// with hard links.
func TarGz(files []File, modified time.Time) ([]byte, error) {
	var out bytes.Buffer
	compressed := gzip.NewWriter(&out)
	w := tar.NewWriter(compressed)
	files = sortFiles(files)
	for i, f := range files {
		header := &tar.Header{Name: f.Name, Mode: f.Mode, Size: int64(len(f.Data)), ModTime: modified.UTC()}
		if first := slices.IndexFunc(files[:i], f.isSameExecutable); first >= 0 {
			header.Typeflag, header.Linkname, header.Size, f.Data = tar.TypeLink, files[first].Name, 0, nil
		}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.Data); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(w.Close(), compressed.Close()); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// Zip returns a zip archive of files.
func Zip(files []File, modified time.Time) ([]byte, error) {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, f := range sortFiles(files) {
		header := &zip.FileHeader{Name: f.Name, Method: zip.Deflate, Modified: modified.UTC()}
		mode := fs.FileMode(f.Mode)
		if strings.HasSuffix(f.Name, "/") {
			mode |= fs.ModeDir
		}
		header.SetMode(mode)
		entry, err := w.CreateHeader(header)
		if err != nil {
			return nil, err
		}
		if _, err := entry.Write(f.Data); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// ReadTarGz returns the files of a compressed tar archive.
func ReadTarGz(data []byte) ([]File, error) {
	compressed, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	var files []File
	for r := tar.NewReader(compressed); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err != nil {
			return nil, err
		}
		content, err := io.ReadAll(r)
		if err != nil {
			return nil, err
		}
		if header.Typeflag == tar.TypeLink {
			content, _ = Find(files, header.Linkname)
		}
		files = append(files, File{Name: header.Name, Mode: header.Mode, Data: content})
	}
}

// ReadZip returns the files of a zip archive. It ignores the stored modes, which reflect the umask of the writer.
func ReadZip(data []byte) ([]File, error) {
	r, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil, err
	}
	var files []File
	for _, f := range r.File {
		if strings.HasSuffix(f.Name, "/") {
			files = append(files, File{Name: f.Name, Mode: Executable})
			continue
		}
		content, err := fs.ReadFile(r, f.Name)
		if err != nil {
			return nil, err
		}
		files = append(files, File{Name: f.Name, Mode: Regular, Data: content})
	}
	return files, nil
}

// ReadDir returns the regular files of a file system, with prefix before each name.
func ReadDir(dir fs.FS, prefix string) ([]File, error) {
	var files []File
	err := fs.WalkDir(dir, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(dir, name)
		files = append(files, File{Name: prefix + name, Mode: Regular, Data: content})
		return err
	})
	return files, err
}
