// SPDX-License-Identifier: Apache-2.0

package client_test

import (
	"bufio"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// tallyApp counts each caller's operations, so a repeated or lost operation shows in the next result. If the operation
// is a number N, the result is padded with N dots.
var tallyApp = edgebft.NewStoreApplication("tally", func(s *edgebft.Store, op []byte) []byte {
	n, _ := strconv.Atoi(string(s.Get(s.Caller())))
	s.Put(s.Caller(), []byte(strconv.Itoa(n+1)))
	if string(op) == "panic" {
		panic("requested")
	}
	dots, _ := strconv.Atoi(string(op))
	return fmt.Appendf(nil, "%s=%d%s", s.Caller(), n+1, strings.Repeat(".", dots))
}, nil, nil)

// rawHTTPClient sends requests on one connection. It costs less processor time than net/http's client.
type rawHTTPClient struct {
	conn   net.Conn
	reader *bufio.Reader
}

// send sends a raw request and returns the HTTP status and body. Unless the status is 200, it returns the error code
// from the JSON body in place of the body. It connects to url only if it has no connection yet.
func (c *rawHTTPClient) send(url, request string) (status int, body string, err error) {
	if c.conn == nil {
		if c.conn, err = net.Dial("tcp", strings.TrimPrefix(url, "http://")); err != nil {
			return 0, "", err
		}
		c.reader = bufio.NewReader(c.conn)
	}
	_ = c.conn.SetDeadline(time.Now().Add(testenv.Hang))
	if _, err := io.WriteString(c.conn, request); err != nil {
		return 0, "", err
	}
	response, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return 0, "", err
	}
	data, err := io.ReadAll(response.Body)
	if response.StatusCode == http.StatusOK {
		return response.StatusCode, string(data), err
	}
	var problem struct{ Code string }
	err = json.Unmarshal(data, &problem)
	return response.StatusCode, problem.Code, err
}

func (c *rawHTTPClient) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

func formatHTTPPost(path, headers, body string) string {
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: localhost\r\n%sContent-Length: %d\r\n\r\n%s",
		path, headers, len(body), body)
}

// send returns the status and the body of one response.
func (g gateway) send(request string) string {
	var c rawHTTPClient
	defer c.disconnect()
	status, body, err := c.send(g.url, request)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(status, " ", body)
}

// sensor signs requests as docs/reference/gateway.md describes, without the project's encoders.
type sensor struct {
	name, cluster string
	key           ed25519.PrivateKey
}

func newSensor(name, cluster string) sensor {
	seed := sha256.Sum256([]byte(name))
	return sensor{name, cluster, ed25519.NewKeyFromSeed(seed[:])}
}

func (s sensor) signedRequest(sequence int, op string) string {
	signature := ed25519.Sign(s.key, fmt.Appendf(nil, "edgebft device request 1\n%s\n%d\n%s", s.cluster, sequence, op))
	return formatHTTPPost("/v1/device", fmt.Sprintf(
		"Device-Cluster: %s\r\nDevice-Key: %x\r\nDevice-Sequence: %d\r\nDevice-Signature: %s\r\n",
		s.cluster, s.key.Public(), sequence, base64.StdEncoding.EncodeToString(signature)), op)
}

// enrol enrols the sensors d0, d1 and so on from a file.
func (c cluster) enrol(count int) []sensor {
	sensors, table := make([]sensor, count), []byte("name,key\n")
	for i := range sensors {
		sensors[i] = newSensor(fmt.Sprint("d", i), "")
		table = fmt.Appendf(table, "%s,%x\n", sensors[i].name, sensors[i].key.Public())
	}
	require.NoError(c.t, os.WriteFile(filepath.Join(c.dir, "devices.csv"), table, 0o600))
	var result struct{ Cluster string }
	require.NoError(c.t, json.Unmarshal(c.run("cluster device enrol --file devices.csv --json"), &result))
	for i := range sensors {
		sensors[i].cluster = result.Cluster
	}
	return sensors
}
