package discovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"unicode"

	"k8s.io/client-go/tools/remotecommand"
	utilexec "k8s.io/client-go/util/exec"

	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/textfile"
)

// maxFileBytes limits the size of a file that is read from a pod. It equals the size limit of a ConfigMap.
const maxFileBytes = 1 << 20

// ReadFileCommand returns the command that prints a file in the bridge container. It uses "fairlead-bridge key show",
// which every release supports, because the image has no shell and no "cat".
func ReadFileCommand(file string) []string {
	return []string{"/usr/bin/" + bridgeName, "key", "show", file}
}

// adminSettings are the bridge's settings for its admin API.
type adminSettings struct {
	Address   string `json:"address"`
	TokenFile string `json:"tokenFile"`
}

// readAdminSettings returns the admin settings from the container's environment variables. If Options.ReadTokenFromPod
// is set, it uses exec to read any missing settings from the bridge's configuration file.
func (c *Client) readAdminSettings(ctx context.Context, pod bridgePod) (adminSettings, error) {
	settings := adminSettings{
		Address:   pod.envValue("FAIRLEAD_ADMIN_ADDRESS"),
		TokenFile: pod.envValue("FAIRLEAD_ADMIN_TOKEN_FILE"),
	}
	if !c.options.ReadTokenFromPod || settings.Address != "" && settings.TokenFile != "" || pod.configFile() == "" {
		return settings, nil
	}
	content, err := c.readFile(ctx, pod, pod.configFile())
	if unreadable := (*unreadableFileError)(nil); errors.As(err, &unreadable) {
		return settings, nil // The configuration file is optional.
	}
	if err != nil {
		return settings, err
	}
	var file struct {
		Admin adminSettings `json:"admin"`
	}
	// Ignore parse errors. The file may have become invalid since the bridge started, and the error could quote a
	// secret.
	_ = safeyaml.UnmarshalObject(content, &file)
	return adminSettings{
		Address:   cmp.Or(settings.Address, file.Admin.Address),
		TokenFile: cmp.Or(settings.TokenFile, file.Admin.TokenFile),
	}, nil
}

func (c *Client) readToken(ctx context.Context, pod bridgePod, file string) (string, error) {
	if file == "" {
		return "", errorf(Ambiguous, "cannot locate the admin token of the bridge in %s; pass a user token with "+
			"--token-file, or set FAIRLEAD_ADMIN_TOKEN_FILE to a literal value in the container's env", c.describePod(pod))
	}
	content, err := c.readFile(ctx, pod, file)
	if unreadable := (*unreadableFileError)(nil); errors.As(err, &unreadable) {
		return "", errorf(Unavailable, "cannot read the admin token in %s: %v; if the bridge is starting, retry; "+
			"otherwise run: %s", c.describePod(pod), err, c.logsCommand(pod, false))
	}
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(string(content))
	if token == "" || strings.ContainsFunc(token, unicode.IsControl) {
		return "", errorf(Unavailable, "file %s in %s must contain exactly one token; correct the file, or pass a "+
			"user token with --token-file", file, c.describePod(pod))
	}
	return token, nil
}

// unreadableFileError reports that the command ran in the container, but did not print the file.
type unreadableFileError struct{ message string }

func (e *unreadableFileError) Error() string { return e.message }

func (c *Client) readFile(ctx context.Context, pod bridgePod, file string) ([]byte, error) {
	request := c.subresourceRequest(pod, "exec").Param("container", pod.container.Name).
		Param("stdout", "true").Param("stderr", "true")
	for _, word := range ReadFileCommand(file) {
		request.Param("command", word)
	}
	u := c.newUpgradeRequest()
	content, err := callWithTimeout(ctx, requestTimeout, func(ctx context.Context) ([]byte, error) {
		websocket, err := remotecommand.NewWebSocketExecutor(u.config, http.MethodGet, request.URL().String())
		if err != nil {
			return nil, err
		}
		spdy, err := remotecommand.NewSPDYExecutor(u.config, http.MethodPost, request.URL())
		if err != nil {
			return nil, err
		}
		executor, err := remotecommand.NewFallbackExecutor(websocket, spdy, shouldUseSPDY)
		if err != nil {
			return nil, err
		}
		var stdout, stderr limitedBuffer
		err = executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdout: &stdout, Stderr: &stderr})
		if exit := (utilexec.CodeExitError{}); errors.As(err, &exit) {
			return nil, &unreadableFileError{cmp.Or(strings.TrimSpace(stderr.content.String()), err.Error())}
		}
		if err != nil {
			return nil, err
		}
		if stdout.truncated {
			return nil, &unreadableFileError{fmt.Sprintf("%s is larger than %d bytes", file, maxFileBytes)}
		}
		return textfile.DecodeFile(file, stdout.content.Bytes())
	}, nil)

	var unreadable *unreadableFileError
	switch {
	case err == nil || errors.As(err, &unreadable):
		return content, err
	case u.responseStatusCode.Load() == http.StatusUnauthorized:
		return nil, c.explainUnauthorized()
	case u.responseStatusCode.Load() == http.StatusForbidden:
		return nil, errorf(Denied, `cannot read the admin token in %s: %v; request the RBAC permission "create" on `+
			`"pods/exec", or pass a user token with --token-file and --bridge-namespace %s`,
			c.describePod(pod), err, pod.Namespace)
	}
	return nil, errorf(Unavailable, "cannot read the admin token in %s: %v; retry, or pass a user token with "+
		"--token-file and --bridge-namespace %s", c.describePod(pod), err, pod.Namespace)
}

// limitedBuffer keeps at most maxFileBytes.
type limitedBuffer struct {
	content   bytes.Buffer
	truncated bool
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	room := maxFileBytes - b.content.Len()
	b.truncated = b.truncated || len(p) > room
	b.content.Write(p[:min(len(p), room)])
	return len(p), nil
}
