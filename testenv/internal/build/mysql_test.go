package build

import (
	"archive/zip"
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// newTestArchive returns a zip archive that is larger than the tail that is downloaded first.
func newTestArchive(t *testing.T) []byte {
	t.Helper()
	var buffer bytes.Buffer
	w := zip.NewWriter(&buffer)
	for _, member := range []struct {
		name, content string
		method        uint16
	}{
		{"bin/server", strings.Repeat("program", 1000), zip.Deflate},
		{"share/messages", "few words", zip.Store},
		{"bin/other", strings.Repeat("x", 2<<20), zip.Store},
	} {
		f, err := w.CreateHeader(&zip.FileHeader{Name: member.name, Method: member.method})
		if err == nil {
			_, err = f.Write([]byte(member.content))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return buffer.Bytes()
}

func TestDownloadZipEntries_FetchesOnlyMatches(t *testing.T) {
	archive := newTestArchive(t)
	var sent atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		counted := &countingResponseWriter{ResponseWriter: w}
		http.ServeContent(counted, r, "", time.Time{}, bytes.NewReader(archive))
		sent.Add(int64(counted.n))
	}))
	defer server.Close()
	dir := t.TempDir()
	if err := downloadZipEntries(t.Context(), server.URL, regexp.MustCompile(`^(bin/server|share/.*)$`), dir); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"bin/server": strings.Repeat("program", 1000),
		"share/messages": "few words"} {
		if content, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(content) != want {
			t.Errorf("%s has %d bytes, want %d: %v", name, len(content), len(want), err)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "bin/other")); err == nil || sent.Load() > int64(len(archive)*2/3) {
		t.Errorf("%d bytes of %d were sent, and the third member is there: %v", sent.Load(), len(archive), err == nil)
	}
	if err := downloadZipEntries(t.Context(), server.URL, regexp.MustCompile(`^nothing$`), dir); err == nil ||
		!strings.Contains(err.Error(), "has none of") {
		t.Errorf("an archive without any of them: %v", err)
	}
}

func TestDownloadZipEntries_RequiresRangeSupport(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("all of it"))
	}))
	defer server.Close()
	err := downloadZipEntries(t.Context(), server.URL, regexp.MustCompile(`.`), t.TempDir())
	if err == nil || !strings.Contains(err.Error(), server.URL+": 200 OK to a request for a part of it") {
		t.Error(err)
	}
}

type countingResponseWriter struct {
	http.ResponseWriter

	n int
}

func (c *countingResponseWriter) Write(p []byte) (int, error) {
	n, err := c.ResponseWriter.Write(p)
	c.n += n
	return n, err
}
