// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package keystore

import "os"

func cacheSinglePages(*os.File) {}
