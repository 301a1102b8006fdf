// SPDX-License-Identifier: Apache-2.0

package direct

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const testRoutes = "/=free,/shop=2,GET /shop=3,/shop/sample=1,post /valve/=owner,/café=4"

// outcomes maps each request to its expected price, or to the HTTP status with which it is refused.
var outcomes = map[string]int{
	"GET /": 0, "GET /shopping": 0, "PUT /shop": 2, "GET /shop/": 3, "HEAD /shop/x": 3, "GET /%73hop": 3,
	"GET /shop/sample/x?/../": 1, "GET http://other.invalid/shop": 3,
	"GET /valve": 404, "GET /SHOP": 404, "GET /ſhop": 404, "GET /shop.": 404, "GET /shop%20/x": 404, "TRACE /": 404,
	"GET /caf%C3%A9": 4, "GET /cafe%CC%81": 404, "get /shop": 404, "POST /.edgebft/terms": 404,
	"GET /..": 400, "GET /x/%2e%2e/shop": 400, "GET /./shop": 400, "GET //shop": 400, "GET /shop%2Fsample": 400,
	`GET /x\..\shop`: 400, "GET /shop;x": 400, "GET /%2573hop": 400, "GET /shop%00": 400, "GET /%c0%ae": 400,
	"GET /shop%3F": 400, "GET /shop#": 400, "OPTIONS *": 400,
}

func TestRoutesMatch(t *testing.T) {
	routes, err := ParseRoutes(testRoutes)
	require.NoError(t, err)
	for line, want := range outcomes {
		method, target, _ := strings.Cut(line, " ")
		u, err := url.ParseRequestURI(target)
		require.NoError(t, err)
		route, err := routes.Match(method, u)
		p, _ := errors.AsType[Problem](err)
		require.Equal(t, want, int(route.Price)+p.Status, line)
	}
}

func TestParseRoutesGivesReasons(t *testing.T) {
	for list, want := range map[string]string{
		"": "expected a path", "a=1": "expected a path", "/a/..=1": "expected a path", "/.edgebft=1": "outside",
		"/a": "PATH=PRICE", "/a=-1": "PATH=PRICE", "/a=1.5": "PATH=PRICE", "/a/*=1": "wildcard", "GOT /a=1": "method",
		"/a=1,/A/=2": "already has a price",
	} {
		_, err := ParseRoutes(list)
		require.ErrorContains(t, err, want, list)
	}
}

func TestPlaceholdersAreRefusedUnlessEncoded(t *testing.T) {
	for segment, remedy := range map[string]string{
		":id": "%3A", "a.:ext": "%3A", "<id>": "%3C", "<int:id>": "%3C", "[id]": "%5B", "{id}": "%7B", "$id": "%24",
		"(.+)": "%28", "+": "%2B", "*": "%2A", "a|b": "%7C",
	} {
		_, err := ParseRoutes("/valves/" + segment + "/open=owner")
		require.ErrorContains(t, err, "write "+remedy, segment)
		var encoded strings.Builder
		for _, c := range []byte(segment) {
			fmt.Fprintf(&encoded, "%%%02X", c)
		}
		routes, err := ParseRoutes("/valves/" + encoded.String() + "=owner")
		require.NoError(t, err)
		require.Equal(t, "/valves/"+segment, routes[0].Path)
	}
	_, err := ParseRoutes("/v1/valve:open=1,/Things(1)=1,/c++=1,/@alice=1")
	require.NoError(t, err)
}

// FuzzRoutes resolves each accepted path as a lenient upstream would. The resolved path must stay below the upstream's
// base path, and must not belong to a longer route than the route that matched.
func FuzzRoutes(f *testing.F) {
	for line := range outcomes {
		f.Add(testRoutes, line)
	}
	f.Add("/a....=free,/a/b=2", "GET /a..../b")
	resolve := func(p string) string {
		if decoded, err := url.PathUnescape(p); err == nil {
			p = decoded
		}
		p, _, _ = strings.Cut(strings.ReplaceAll(p, `\`, "/"), ";")
		return foldPath(path.Clean("/base"+p)) + "/"
	}
	f.Fuzz(func(t *testing.T, list, line string) {
		routes, _ := ParseRoutes(list)
		method, target, _ := strings.Cut(line, " ")
		u, err := url.ParseRequestURI(target)
		if err != nil {
			return
		}
		if match, err := routes.Match(method, u); err == nil {
			served, priced := resolve(u.Path), resolve(match.Path)
			require.True(t, strings.HasPrefix(served, priced) && strings.HasPrefix(served, "/base/"))
			for _, r := range routes {
				require.False(t, strings.HasPrefix(served, resolve(r.Path)) && len(resolve(r.Path)) > len(priced), r.Path)
			}
		}
	})
}
