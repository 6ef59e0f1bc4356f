package release

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// startProfiles writes CPU profiles until stop is called. "go tool pprof" merges the consecutive files of a process.
func (b *bench) startProfiles(ctx context.Context, name string) (stop func() error) {
	if b.profileDir == "" || b.agents.ProcessState != nil {
		return func() error { return nil }
	}
	var clusters bytes.Buffer
	var downloads errgroup.Group
	var stopped atomic.Bool
	token, err := os.ReadFile(b.env.Bridges[0].AdminTokenFile)
	err = errors.Join(err, os.MkdirAll(b.profileDir, 0o755), pprof.StartCPUProfile(&clusters))
	prefix := filepath.Join(b.profileDir, name)
	download := func(process, url, token string) {
		downloads.Go(func() (err error) {
			for n := 0; err == nil && !stopped.Load(); n++ {
				err = downloadProfile(ctx, url, token, fmt.Sprintf("%s-%s-%03d.cpu", prefix, process, n))
			}
			return err
		})
	}
	download("bridge", b.env.Bridges[0].Admin, strings.TrimSpace(string(token)))
	download("agents", fmt.Sprint("http://127.0.0.1:", b.agentPprofPort), "")
	return func() error {
		stopped.Store(true)
		pprof.StopCPUProfile()
		return errors.Join(err, downloads.Wait(), os.WriteFile(prefix+"-clusters.cpu", clusters.Bytes(), 0o600))
	}
}

func downloadProfile(ctx context.Context, url, token, file string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/debug/pprof/profile?seconds=3", nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", request.URL, response.Status)
	}
	content, err := io.ReadAll(response.Body)
	return errors.Join(err, os.WriteFile(file, content, 0o600))
}
