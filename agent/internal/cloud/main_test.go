package cloud

import (
	"os"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/unreachable"
)

// TestMain keeps all requests on this machine, by routing requests for real providers to a closed proxy port on
// loopback.
func TestMain(m *testing.M) {
	closed, socket, err := unreachable.Reserve()
	if err != nil {
		panic(err)
	}
	defer socket.Close()

	for name, value := range map[string]string{
		"HTTP_PROXY": "http://" + closed, "HTTPS_PROXY": "http://" + closed, "NO_PROXY": "", "no_proxy": "",
		"AWS_EC2_METADATA_DISABLED": "true", "GCE_METADATA_HOST": closed, "GOOGLE_APPLICATION_CREDENTIALS": "",
		"AZURE_POD_IDENTITY_AUTHORITY_HOST": "http://" + closed,
	} {
		if err := os.Setenv(name, value); err != nil {
			panic(err)
		}
	}
	m.Run()
}
