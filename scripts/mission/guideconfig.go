package main

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/scripts/rig"
)

const (
	shippedConfig = "docker/aws/proxy.yaml"
	guideAlias    = "erp1.example.internal"

	// Files in the fleet's directory, which takes the place of /etc/sluice.
	bundleFile    = "global-bundle.pem"
	redisKeyFile  = "redis.pem"
	directoryFile = "tenants.csv"
)

// loadGuide returns the shipped settings, with the directory that `sluice init` adds. It writes the files that
// they name to dir. addNode sets the addresses, the bucket with its login, and inspection.
func loadGuide(dir string, server *sandbox.Server) (rig.Settings, error) {
	text, err := readFromCheckout(shippedConfig)
	if err != nil {
		return nil, err
	}
	s, err := rig.ParseSettings(bytes.ReplaceAll(text, []byte("/etc/sluice"), []byte(dir)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", shippedConfig, err)
	}
	s.Add(rig.Settings{
		"directory.key": "server_name", "directory.file": filepath.Join(dir, directoryFile),
		"redis.tls_server_name": "localhost", "redis.tls_ca_file": filepath.Join(dir, bundleFile),
	})
	// Redis uses the server's certificate.
	key, err := x509.MarshalPKCS8PrivateKey(server.TLSCertificate().PrivateKey)
	if err != nil {
		return nil, err
	}
	for name, content := range map[string]string{
		bundleFile:       string(server.CertificatePEM()),
		redisKeyFile:     string(server.CertificatePEM()) + string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		directoryFile:    "server_name,bucket\n" + guideAlias + "," + bucketName(0) + "\n",
		"redis.password": password,
		"gossip.key":     base64.StdEncoding.EncodeToString([]byte(adminToken[:32])),
		"recovery.key":   base64.StdEncoding.EncodeToString(bytes.Repeat([]byte("r"), 32)),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// readFromCheckout reads a file of the checkout that contains the working directory.
func readFromCheckout(path string) ([]byte, error) {
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if text, err := os.ReadFile(filepath.Join(dir, path)); !errors.Is(err, fs.ErrNotExist) {
			return text, err
		}
	}
	return nil, fmt.Errorf("%s not found; run this command in a checkout", path)
}

// startSecureRedis starts the fleet's Redis with TLS and a password, and returns its TLS address.
func (f *fleet) startSecureRedis(ctx context.Context) (address string, err error) {
	port, err := f.ports.Take()
	if err != nil {
		return "", err
	}
	f.realRedis.Secure(password, port, filepath.Join(f.dir, redisKeyFile))
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), f.realRedis.Start(ctx)
}
