package build

import (
	"context"
	"errors"
	"os"
	"runtime"
)

// DockerPackages returns a directory with the files of the Debian packages that a Docker daemon needs. They are
// unpacked, because installing them would start a service that changes the machine's firewall.
func (c *Cache) DockerPackages(ctx context.Context) (string, error) {
	packages := append([]string{"docker.io", "containerd", "runc", "libdevmapper1.02.1", "libmnl0", "busybox-static"},
		iptablesPackages()...)
	key, err := Digest(nil, append([]string{runtime.GOARCH}, packages...)...)
	if err != nil {
		return "", err
	}
	return c.Once(ctx, "docker-packages", key, func(path string) error {
		if os.Getenv("FAIRLEAD_INSTALL") == "no" {
			return errors.New("FAIRLEAD_INSTALL=no disables the download of Docker")
		}
		c.reportProgress("downloading Docker")
		return c.unpackDebian(ctx, path, packages)
	})
}
