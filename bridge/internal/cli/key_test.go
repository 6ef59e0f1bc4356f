package cli

import (
	"context"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/cli/keycmd"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

// keyBridge reports a fixed set of keys, and rotates to rotatedID.
type keyBridge struct {
	adminv1connect.UnimplementedAdminServiceHandler
	newestID, rotatedID string
	olderIDs            []string
}

func (b keyBridge) GetStatus(context.Context,
	*connect.Request[adminv1.GetStatusRequest]) (*connect.Response[adminv1.GetStatusResponse], error) {
	return connect.NewResponse(&adminv1.GetStatusResponse{SealingKey: b.newestID, FormerKeys: b.olderIDs}), nil
}

func (b keyBridge) RotateKey(context.Context,
	*connect.Request[adminv1.RotateKeyRequest]) (*connect.Response[adminv1.RotateKeyResponse], error) {
	return connect.NewResponse(&adminv1.RotateKeyResponse{KeyId: b.rotatedID}), nil
}

func TestKeyRotate_NeverReportsSuccessForTheOldKey(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "key")
	must.NoError(t, identity.CreateKeyFile(file))
	oldID, err := keycmd.NewestKeyID(file)
	must.NoError(t, err)
	newID, err := identity.AddKey(file)
	must.NoError(t, err)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", writeTempFile(t, "token", "token"))
	start := func(b keyBridge) {
		_, handler := adminv1connect.NewAdminServiceHandler(b)
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		setEnv(t, "FAIRLEAD_BRIDGE", server.URL)
	}
	command := "key rotate --key-file " + file

	start(keyBridge{newestID: oldID, rotatedID: oldID})
	expectOutput(t, command, cmdutil.ExitFailed, oldID, newID, "do not drop any key")
	expectOutput(t, "key rotate", 0, "Nothing was rotated", oldID, "Do not drop any key")
	expectOutput(t, command+".missing", cmdutil.ExitUsage, "--key-file", "no such file")

	start(keyBridge{newestID: newID, olderIDs: []string{oldID}, rotatedID: oldID})
	expectOutput(t, command, cmdutil.ExitFailed, "do not drop any key")

	start(keyBridge{newestID: newID, olderIDs: []string{oldID}, rotatedID: newID})
	expectOutput(t, command, 0, "All secrets are now encrypted with key "+newID)
}

func TestStatus_ReportsKeyMissingFromKeyFile(t *testing.T) {
	t.Parallel()
	b, _ := useBridge(t, "v1.0.0")
	needed, err := keycmd.NewestKeyID(b.Config.KeyFile)
	must.NoError(t, err)
	other := filepath.Join(filepath.Dir(b.Config.KeyFile), "other-key")
	must.NoError(t, identity.CreateKeyFile(other))
	must.NoError(t, os.Rename(other, b.Config.KeyFile))

	want := "the database needs encryption key " + needed
	b.WaitFor("the status reports the missing key", func() bool {
		out, _ := runCLI(t, "status")
		return strings.Contains(strings.Join(strings.Fields(out), " "), want)
	})
	expectOutput(t, "doctor", cmdutil.ExitCheckFailed, want, "before any bridge restarts")
}

func TestStatus_ReportsRestoredDatabaseWithAnotherKey(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t)
	file := filepath.Join(t.TempDir(), "previous-key")
	must.NoError(t, identity.CreateKeyFile(file))
	previous, err := identity.ReadKeyring(file)
	must.NoError(t, err)
	restored, err := previous.Encrypt("ca", []byte("from a backup"))
	must.NoError(t, err)
	f.db.Exec(t, `UPDATE fairlead_secret SET sealed = ? WHERE name = 'ca'`, restored)

	f.await("status", "the key file cannot decrypt the database")
	expectOutput(t, "doctor", cmdutil.ExitCheckFailed, previous.KeyIDs()[0], "before any bridge restarts")
}
