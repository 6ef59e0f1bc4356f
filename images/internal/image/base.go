package image

import (
	"encoding/pem"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/crypto/x509roots/fallback/bundle"

	"github.com/fairlead/fairlead/images/internal/archive"
)

const passwd = `root:x:0:0:root:/:/sbin/nologin
spinnaker:x:10111:10111:spinnaker:/tmp:/sbin/nologin
nonroot:x:65532:65532:nonroot:/tmp:/sbin/nologin
`

// Base returns a Linux image with CA certificates, users and /tmp. Its layer has a fixed timestamp, so that releases
// share the layer until the certificates change.
func Base(arch string) (v1.Image, error) {
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err := mutate.ConfigFile(base, &v1.ConfigFile{
		OS: "linux", Architecture: arch, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User: nonrootUser, Env: []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
		},
	})
	if err != nil {
		return nil, err
	}
	return appendLayer(base, "CA certificates, users and /tmp", time.Unix(0, 0), []archive.File{
		{Name: "etc/passwd", Mode: archive.Regular, Data: []byte(passwd)},
		{Name: "etc/ssl/certs/ca-certificates.crt", Mode: archive.Regular, Data: rootCertificates()},
		{Name: "tmp/", Mode: 0o1777},
	})
}

// rootCertificates returns Mozilla's trust store in the version that go.mod pins. A PEM file cannot express that a root
// is distrusted after a date, so such roots are omitted.
func rootCertificates() []byte {
	var certificates []byte
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			block := &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		}
	}
	return certificates
}
