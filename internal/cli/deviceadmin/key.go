// SPDX-License-Identifier: Apache-2.0

package deviceadmin

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"filippo.io/edwards25519"

	"github.com/edgebft/edgebft/internal/base/bounded"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/symlink"
	"github.com/edgebft/edgebft/internal/contract/device"
)

// PublicKey returns the public key for a PEM file with a private or a public key, as OpenSSL writes them. If the file
// does not exist, PublicKey generates a private key and writes it to that path, unless the file name suggests a public
// key. The path "-" means stdin.
func PublicKey(path string, stdin io.Reader) (key ed25519.PublicKey, generated bool, err error) {
	var data []byte
	if path == "-" {
		path = "the standard input"
		data, err = bounded.ReadAll(path, stdin, bounded.Small)
	} else {
		data, err = bounded.ReadFile(path, bounded.Small)
	}
	if errors.Is(err, fs.ErrNotExist) {
		if strings.HasSuffix(strings.TrimSuffix(path, ".pem"), ".pub") {
			return nil, false, fmt.Errorf("the public key file %s does not exist; check the name", path)
		}
		if path, err = symlink.Target(path); err != nil {
			return nil, false, err
		}
		key, private, _ := ed25519.GenerateKey(nil) // crypto/rand does not fail
		der, _ := x509.MarshalPKCS8PrivateKey(private)
		return key, true, disk.Replace(path, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	} else if err != nil {
		return nil, false, err
	}
	if block, _ := pem.Decode(bytes.TrimPrefix(data, []byte("\ufeff"))); block != nil {
		parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		if err != nil {
			parsed, _ = x509.ParsePKIXPublicKey(block.Bytes)
		}
		switch key := parsed.(type) {
		case ed25519.PrivateKey:
			return key.Public().(ed25519.PublicKey), false, nil
		case ed25519.PublicKey:
			return key, false, nil
		}
	}
	return nil, false, fmt.Errorf("%s is not an unencrypted Ed25519 key in PEM format; name a new file to generate one",
		path)
}

// parseKey parses a hexadecimal Ed25519 public key. It rejects points of small order, such as a key of zeros, because
// anyone can forge their signatures.
func parseKey(text string) (key device.Key, err error) {
	b, err := hex.DecodeString(strings.TrimSpace(text))
	if err != nil || len(b) != len(key) {
		return key, fmt.Errorf("%.24q is not a valid public key; "+
			"give the 64 hexadecimal digits that edgebft cluster device key prints", text)
	}
	point, err := new(edwards25519.Point).SetBytes(b)
	if err != nil || point.MultByCofactor(point).Equal(edwards25519.NewIdentityPoint()) == 1 {
		return key, fmt.Errorf("%x... is not a valid Ed25519 public key; check it for a typing error", b[:8])
	}
	return device.Key(b), nil
}
