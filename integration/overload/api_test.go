package overload

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/limits"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const executePath = "/fairlead.clouddriver.v1.ClouddriverService/Execute"

func (p *fixture) apiCases() []limitCase {
	definition := func(key, value string) string {
		return fmt.Sprintf(`{"name":"given","type":"kubernetes","%s":%q}`, key, value)
	}
	account := func(body string) func(context.Context) (string, error) {
		return func(ctx context.Context) (string, error) {
			return p.postAdmin(ctx, "/v1/accounts", strings.NewReader(body))
		}
	}
	return []limitCase{
		{"RequestBytes", p.sendLargeRequest, []string{"413", fmt.Sprint(limits.RequestBytes)}},
		{"OperationBytes", p.sendLargeOperation, []string{"Split the manifests", fmt.Sprint(limits.OperationBytes)}},
		{"Operations", p.sendManyOperations, []string{"4096 commands are already running"}},
		{"AdminConnections", p.openIdleConnections, []string{"the newest is answered"}},
		{"KubeconfigBytes", account(definition("kubeconfigContents", strings.Repeat("k", 10*limits.KubeconfigBytes))),
			[]string{"400", "maximum 1048576"}},
		{"DefinitionBytes", account(definition("kubeconfigContents\":\"x\",\"environment",
			strings.Repeat("e", 10*limits.DefinitionBytes))), []string{"400", "maximum 262144"}},
		{"AccountsPerRequest", account("[" + strings.Repeat("{},", 10*limits.AccountsPerRequest) + "{}]"),
			[]string{"400", "too many accounts in one request (maximum 1000)"}},
		{"AccountsPerMigration", p.sendManyEntries, []string{"too many entries and kubeconfigs: got 50000, the limit is 5000"}},
		{"TokenUses", func(ctx context.Context) (string, error) {
			_, err := p.admin.CreateToken(ctx,
				connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{"a"}, TtlSeconds: 60,
					Uses: 10 * limits.TokenUses}))
			return fmt.Sprint(err), nil
		}, []string{"100000 must be between 1 and 10000"}},
	}
}

// postAdmin posts to the admin API and returns the response's status and body.
func (p *fixture) postAdmin(ctx context.Context, path string, body io.Reader) (string, error) {
	return post(ctx, p.Bridges[0].Admin+path, p.Bridges[0].AdminTokenFile, "application/json", body)
}

func post(ctx context.Context, address, secretFile, contentType string, body io.Reader) (string, error) {
	secret, err := os.ReadFile(secretFile)
	if err != nil {
		return "", err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, body)
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	request.Header.Set("Content-Type", contentType)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	return response.Status + " " + string(text), err
}

func (p *fixture) sendLargeRequest(ctx context.Context) (string, error) {
	body := io.MultiReader(strings.NewReader(`{"name":"`), io.LimitReader(spaceReader{}, 10*limits.RequestBytes))
	return p.postAdmin(ctx, "/v1/accounts", body)
}

// spaceReader reads an endless stream of spaces.
type spaceReader struct{}

func (spaceReader) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = ' '
	}
	return len(b), nil
}

// runCommand sends a command to the plugin endpoint, as Clouddriver's plugin does.
func (p *fixture) runCommand(ctx context.Context, account string, arguments []string, stdin []byte) (string, error) {
	content, err := json.Marshal(map[string]any{"account": account, "arguments": arguments, "stdin": stdin,
		"timeoutMs": "60000"})
	if err != nil {
		return "", err
	}
	response, err := post(ctx, p.Bridges[0].Plugin+executePath, p.Bridges[0].PluginSecretFile,
		"application/connect+json", bytes.NewReader(envelope(content)))
	return appendDecodedStderr(response), err
}

// envelope frames a message for a streaming call.
func envelope(message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

// appendDecodedStderr appends the base64-decoded stderr of the frames to their text.
func appendDecodedStderr(frames string) string {
	for part := range strings.SplitSeq(frames, `"stderr":"`) {
		encoded, _, _ := strings.Cut(part, `"`)
		var text []byte
		if json.Unmarshal([]byte(`"`+encoded+`"`), &text) == nil {
			frames += " " + string(text)
		}
	}
	return frames
}

// sendLargeOperation sends an operation just above its limit. Ten times the limit would be rejected as a request
// instead.
func (p *fixture) sendLargeOperation(ctx context.Context) (string, error) {
	manifest := fmt.Sprintf(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"large"},"data":{"x":%q}}`,
		strings.Repeat("x", limits.OperationBytes))
	return p.runCommand(ctx, p.Clusters[0].Account, []string{"apply", "-o", "json", "-f", "-"}, []byte(manifest))
}

// sendManyOperations starts ten times the allowed number of operations while the agent is paused.
func (p *fixture) sendManyOperations(ctx context.Context) (message string, err error) {
	defer func() { err = errors.Join(err, testenv.Wait(ctx, p.readService)) }() // operations must work again afterward
	if err := p.Pause("agent", 0); err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, p.Resume("agent", 0)) }()
	callCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	var rejection atomic.Pointer[string]
	var count atomic.Int64
	var group errgroup.Group
	group.SetLimit(limits.Operations + 64)
	// one account may use only part of the limit
	accounts := []string{p.Clusters[0].Account, "answer", "object", "depth", "owners"}
	for i := range 10 * limits.Operations {
		group.Go(func() error {
			response, err := p.runCommand(callCtx, accounts[i%len(accounts)], []string{"-o", "json",
				"--namespace=default", "get", "service", "kubernetes"}, nil)
			if strings.Contains(response, "already running") {
				rejection.Store(&response)
			}
			if strings.Contains(response, "not started") && count.Add(1) == 8*limits.Operations {
				cancel() // the remaining operations are waiting for the agent
			}
			if err != nil && callCtx.Err() == nil {
				return err
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil || rejection.Load() == nil {
		return "none was refused", err
	}
	return *rejection.Load(), nil
}

// openIdleConnections opens ten times the allowed number of idle connections.
func (p *fixture) openIdleConnections(ctx context.Context) (string, error) {
	address := strings.TrimPrefix(p.Bridges[0].Admin, "http://")
	const request = "GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"
	var newest net.Conn
	var open []net.Conn
	defer func() {
		for _, c := range open {
			_ = c.Close()
		}
	}()
	for range 10 * limits.AdminConnections {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if err != nil {
			return "", err
		}
		open, newest = append(open, c), c
	}
	if _, err := io.WriteString(newest, request); err != nil {
		return "", err
	}
	response := make([]byte, len("HTTP/1.1 200"))
	if _, err := io.ReadFull(newest, response); err != nil || string(response) != "HTTP/1.1 200" {
		return string(response), errors.Join(err, errors.New("the newest is not answered"))
	}
	return "the newest is answered", nil
}

func (p *fixture) sendManyEntries(ctx context.Context) (string, error) {
	entries := make([]*adminv1.MigrationEntry, 10*limits.AccountsPerMigration)
	for i := range entries {
		entries[i] = &adminv1.MigrationEntry{Name: fmt.Sprint("a", i)}
	}
	_, err := p.admin.PlanMigration(ctx,
		connect.NewRequest(&adminv1.PlanMigrationRequest{Scope: &adminv1.MigrationScope{Accounts: []string{"*"},
			Entries: entries}}))
	return fmt.Sprint(err), nil
}
