package build

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Tool is a program that is already installed or that Debian packages provide.
type Tool struct {
	// Part is a one-word identifier. Name is the display name for errors.
	Part, Name string
	// Find returns the tool's path, or an error if it is not installed.
	Find func() (string, error)
	// Packages are the Debian packages that provide the tool.
	Packages []string
	// Advice explains how to install a tool that has no Packages, because Debian's version is too old.
	Advice string
}

// MissingError describes a missing dependency and how to install it.
type MissingError struct {
	// Part is a one-word identifier, such as mysql, java, maven or clouddriver.
	Part  string
	Text  string
	Cause error
}

func (e *MissingError) Error() string { return e.Text + ": " + e.Cause.Error() }

func (e *MissingError) Unwrap() error { return e.Cause }

func (t Tool) missingError(cause error) *MissingError {
	advice := t.Advice
	if len(t.Packages) > 0 {
		advice = "on Debian or Ubuntu: apt-get install " + strings.Join(t.Packages, " ")
	}
	return &MissingError{Part: t.Part, Cause: cause, Text: fmt.Sprintf("%s is missing (%s)", t.Name, advice)}
}

// lookPath finds a program in PATH or in Debian's system directories.
func lookPath(name string) (string, error) {
	if path, err := exec.LookPath(name); err == nil {
		return filepath.Abs(path)
	}
	for _, directory := range []string{"/usr/sbin", "/usr/local/sbin", "/sbin", "/usr/libexec"} {
		path := filepath.Join(directory, name)
		if info, err := os.Stat(path); err == nil && info.Mode()&0o111 != 0 {
			return path, nil
		}
	}
	return "", fmt.Errorf("no %s in PATH", name)
}

// MariaDB returns the MariaDB server. The core packages are sufficient and, unlike mariadb-server, start no service.
func MariaDB() Tool {
	return Tool{
		Part: "mysql", Name: "MariaDB", Packages: []string{"mariadb-server-core", "mariadb-client-core"},
		Find: func() (string, error) { return lookPath("mariadbd") },
	}
}

// MariaDBInstall returns the tool that creates MariaDB data directories.
func MariaDBInstall() Tool {
	tool := MariaDB()
	tool.Find = func() (string, error) { return lookPath("mariadb-install-db") }
	return tool
}

// Postgres returns the PostgreSQL server in PATH, such as conda-forge's, or else the newest of Debian's.
func Postgres() Tool {
	return Tool{
		Part: "postgres", Name: "PostgreSQL", Packages: []string{"postgresql"},
		Find: func() (string, error) {
			path, err := lookPath("postgres")
			if err == nil {
				return filepath.EvalSymlinks(path) // initdb is next to the real file.
			}
			if paths, _ := filepath.Glob("/usr/lib/postgresql/[1-9][0-9]/bin/postgres"); len(paths) > 0 {
				return paths[len(paths)-1], nil
			}
			return "", err
		},
	}
}

// PgBouncer returns the connection pooler for PostgreSQL.
func PgBouncer() Tool {
	return Tool{
		Part: "pgbouncer", Name: "PgBouncer", Packages: []string{"pgbouncer"},
		Find: func() (string, error) { return lookPath("pgbouncer") },
	}
}

// Redis returns the Redis server. The binary in redis-tools acts as a server when it is invoked as redis-server. That
// package, unlike redis-server, starts no service.
func Redis() Tool {
	return Tool{
		Part: "redis", Name: "Redis' server", Packages: []string{"redis-tools"},
		Find: func() (string, error) { return lookPath("redis-check-rdb") },
	}
}

// Chromium returns the browser for console tests. Its packages include the font of the README's screenshot.
// It prefers the headless shell, which starts no user interface.
func Chromium() Tool {
	return Tool{
		Part: "chromium", Name: "Chromium", Packages: []string{"chromium-headless-shell", "fonts-inter"},
		Find: func() (string, error) {
			if path := os.Getenv("CHROMIUM"); path != "" {
				return exec.LookPath(path)
			}
			for _, name := range []string{"chromium-headless-shell", "chromium-browser", "google-chrome"} {
				if path, err := exec.LookPath(name); err == nil {
					return path, nil
				}
			}
			return lookPath("chromium")
		},
	}
}

// CCompiler returns the C compiler that Go's race detector needs for linking.
func CCompiler() Tool {
	return Tool{
		Part: "gcc", Name: "A C compiler", Packages: []string{"gcc", "libc6-dev"},
		Find: func() (string, error) {
			if _, err := os.Stat("/usr/include/stdlib.h"); err != nil {
				return "", err
			}
			return lookPath("gcc")
		},
	}
}

// Tool returns the path of a tool. When run as root on Debian, it installs the packages of a missing tool unless
// FAIRLEAD_INSTALL=no or the scope is limited.
func (c *Cache) Tool(ctx context.Context, tool Tool) (string, error) {
	path, err := tool.Find()
	if err == nil {
		return path, nil
	}
	notFound := err
	apt, aptErr := exec.LookPath("apt-get")
	canInstall := len(tool.Packages) > 0 && aptErr == nil && os.Getuid() == 0
	mayInstall := c.Scope == FullScope && os.Getenv("FAIRLEAD_INSTALL") != "no"
	if !canInstall || !mayInstall {
		return "", tool.missingError(notFound)
	}
	unlock, err := c.lock(ctx, "apt")
	if err != nil {
		return "", err
	}
	defer unlock()
	if path, err := tool.Find(); err == nil {
		return path, nil
	}
	c.reportProgress("installs %s", strings.Join(tool.Packages, " "))
	quiet := []string{"DEBIAN_FRONTEND=noninteractive"}
	// The installation must not remove any package, and an interrupt must not leave packages half installed.
	install := append([]string{"install", "-y", "-qq", "--no-install-recommends", "--no-remove"}, tool.Packages...)
	ctx = context.WithoutCancel(ctx)
	if _, err := Run(ctx, "/", quiet, apt, install...); err != nil {
		// The package lists may be outdated or missing.
		if _, err := Run(ctx, "/", quiet, apt, "update", "-qq"); err != nil {
			return "", tool.missingError(err)
		}
		if _, err := Run(ctx, "/", quiet, apt, install...); err != nil {
			return "", tool.missingError(err)
		}
	}
	if path, err = tool.Find(); err != nil {
		return "", tool.missingError(err)
	}
	return path, nil
}
