package support

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/logs"
)

// Collector builds the support bundle of a running bridge.
type Collector struct {
	Config    *config.Config
	Version   string
	StartedAt time.Time
	Store     *store.Store
	Metrics   prometheus.Gatherer
	Log       *slog.Logger
}

// maxFileBytes limits the size of each file in a support bundle.
const maxFileBytes = 8 << 20

// Collect returns the files of a support bundle, with secrets redacted. A file that cannot be collected contains the
// error instead.
func (c *Collector) Collect(ctx context.Context) []*adminv1.SupportFile {
	redactor := NewRedactor(c.knownSecrets()...)
	var files []*adminv1.SupportFile
	add := func(name string, content []byte, err error) {
		if err != nil {
			content = fmt.Appendf(nil, "failed to collect: %v\n", err)
		}
		content = redactor.Redact(content)
		files = append(files, &adminv1.SupportFile{Name: name, Content: content[:min(len(content), maxFileBytes)]})
	}
	addJSON := func(name string, value any, err error) {
		var content []byte
		if err == nil {
			content, err = json.MarshalIndent(value, "", "  ")
		}
		add(name, content, err)
	}
	info, _ := debug.ReadBuildInfo()
	add("build.txt", fmt.Appendf(nil, "bridge %s, %s, started %s, %d goroutines\n%s", c.Version, runtime.Version(),
		c.StartedAt.UTC().Format(time.RFC3339), runtime.NumGoroutine(), info), nil)
	settings := map[string]any{}
	for _, s := range c.Config.Settings() {
		settings[s.Path] = s.Value
	}
	addJSON("configuration.json", settings, nil)
	add("log.txt", logs.ControlOf(c.Log).Tail(), nil)
	text, err := c.metricsText()
	add("metrics.txt", text, err)
	var stacks bytes.Buffer
	err = pprof.Lookup("goroutine").WriteTo(&stacks, 1)
	add("goroutines.txt", stacks.Bytes(), err)
	bridges, err := c.Store.Bridges(ctx)
	addJSON("bridges.json", bridges, err)
	operations, err := c.Store.Operations(ctx, store.OperationFilter{Limit: 500})
	addJSON("operations.json", operations, err)
	audit, err := c.Store.AuditEntries(ctx, store.AuditFilter{Limit: 200})
	addJSON("audit.json", audit, err)
	diagnosis, err := c.Store.Diagnose(ctx)
	addJSON("database.json", diagnosis, err)
	return files
}

// knownSecrets returns the contents of the configured secret files, and the password in the DSN.
func (c *Collector) knownSecrets() (list []string) {
	for _, file := range []string{c.Config.KeyFile, c.Config.Database.PasswordFile, c.Config.Plugin.SecretFile,
		c.Config.Admin.TokenFile, c.Config.Agents.TLS.KeyPasswordFile, c.Config.Agents.TLS.KeyFile,
		c.Config.Plugin.TLS.KeyPasswordFile, c.Config.Plugin.TLS.KeyFile} {
		if file == "" {
			continue
		}
		if content, err := os.ReadFile(file); err == nil {
			// A file may contain several secrets, one per line.
			list = append(append(list, string(content)), strings.Fields(string(content))...)
		}
	}
	return append(list, config.DSNPassword(c.Config.Database.DSN))
}

func (c *Collector) metricsText() ([]byte, error) {
	families, err := c.Metrics.Gather()
	var text bytes.Buffer
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&text, f); err != nil {
			return nil, err
		}
	}
	return text.Bytes(), err
}
