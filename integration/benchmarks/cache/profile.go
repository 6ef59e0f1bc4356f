package cache

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

// pprofPort returns a free port for the agent's pprof endpoint, or 0 if profiling is disabled.
func (b *bench) pprofPort() int {
	if b.profileDir == "" {
		return 0
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0
	}
	defer func() { _ = listener.Close() }()
	return listener.Addr().(*net.TCPAddr).Port
}

// startCPUProfile starts CPU profiles of the agent and the bridge. The returned function waits for them.
func (p *fixture) startCPUProfile(name string, duration time.Duration) (wait func()) {
	if p.agentPprofURL == "" {
		return func() {}
	}
	var wg sync.WaitGroup
	for program, url := range map[string]string{"agent": p.agentPprofURL, "bridge": p.bridgePprofURL()} {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), duration+time.Minute)
			defer cancel()
			for ctx.Err() == nil { // the agent may not have started yet
				if p.downloadProfile(ctx, url, "profile?seconds="+strconv.Itoa(int(duration.Seconds())),
					name+"-"+p.bench.database+"-"+program+".cpu") == nil {
					return
				}
				_ = backoff.Sleep(ctx, 200*time.Millisecond)
			}
		})
	}
	return wg.Wait
}

func (p *fixture) bridgePprofURL() string { return p.env.Bridges[0].Admin + "/debug/pprof/" }

// writeHeapProfile saves the agent's heap profile after a garbage collection.
func (p *fixture) writeHeapProfile(ctx context.Context, name string) error {
	if p.agentPprofURL == "" {
		return nil
	}
	return p.downloadProfile(ctx, p.agentPprofURL, "heap?gc=1", name+".heap")
}

func (p *fixture) downloadProfile(ctx context.Context, url, path, name string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+path, nil)
	if err != nil {
		return err
	}
	if url == p.bridgePprofURL() {
		token, err := os.ReadFile(p.env.Bridges[0].AdminTokenFile)
		if err != nil {
			return err
		}
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	}
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if err := os.MkdirAll(p.bench.profileDir, 0o755); err != nil {
		return err
	}
	file, err := os.Create(filepath.Join(p.bench.profileDir, name))
	if err != nil {
		return err
	}
	_, err = io.Copy(file, resp.Body)
	if closeErr := file.Close(); err == nil {
		err = closeErr
	}
	return err
}
