// SPDX-License-Identifier: Apache-2.0

package apps

// protocol is what a server speaks. For a server without TLS, it is the name in ALPN.
type protocol string

const (
	http1 protocol = "http/1.1"
	grpc  protocol = "h2"
	https protocol = "https"
	tcp   protocol = "tcp"
)

// application is a real server, with the flows of its own clients.
type application struct {
	name          string
	protocol      protocol
	start         func(*rig) (port int)
	oneForEachWay bool   // Its flow occupies the whole server.
	prepare       string // a script that runs directly until it succeeds
	ready         string // a script that runs on each way until it succeeds
	flows         []flow
}

// flow is a script for bash. It fails if its client does, and prints what the client got, which must be the same in
// each run. A script that times only one of its steps writes that duration into the file took. It gets these variables:
//
//	URL, PORT  the address of the server on this way
//	ID         a name that no other run has
//	DATA       a large file
//	PAUSE      the seconds of a pause
//	SHARED     a directory that the servers and all runs share
type flow struct {
	name   string
	pauses bool // It waits for $PAUSE, beside all other flows.
	script string
}

// These lines define the commands of clients for the scripts.
const (
	newRepository = `git init -q --bare "$SHARED/$ID.git"; trap 'rm -rf "$SHARED/$ID.git"' EXIT; git init -q .
		push() { git add file; git commit -qm file; git push -q "$URL/$ID.git" main; git clone -q "$URL/$ID.git" copy; }
		`
	s3      = `"$PYTHON" "$TESTDATA/s3.py" `
	sockets = `"$PYTHON" "$TESTDATA/sockets.py" `
	skopeo  = `skopeo() { command skopeo --insecure-policy --tmpdir . "$@"; }; image=docker://localhost:$PORT/$ID; `
	rclone  = `export RCLONE_WEBDAV_URL=$URL; `
	psql    = `psql() { command psql -XqAt -v ON_ERROR_STOP=1 -p "$PORT" "$@"; }; `
	etcdctl = `etcdctl() { command etcdctl --endpoints "$URL" --cacert "$SSL_CERT_FILE" "$@"; }; `
	kubectl = `kubectl() { "$KUBECTL" --server "$URL" "$@"; }; `

	newTable  = psql + `psql -c "create table $ID (key int primary key, value text)"; `
	copyRows  = `psql -c "\copy $ID from '$SHARED/rows'"; psql -c "select * from $ID order by key" -c "drop table $ID"`
	readLater = ` | { head -c 100000; sleep "$PAUSE"; cat; }`
)

var applications = []*application{
	{name: "git", protocol: http1, start: startGit,
		prepare: `git init -q --bare "$SHARED/ready.git"`,
		ready:   `curl "$URL/ready.git/info/refs?service=git-upload-pack"`,
		flows: []flow{
			// If Git 2.39 with libcurl 7.88 streams a push over HTTP/2, one push in 200 hangs: the client has sent
			// everything, and waits for its own pipe instead of the response. With this buffer, only the next flow
			// streams.
			{"push and clone", false,
				newRepository + `git config http.postBuffer 64m; cp "$DATA" file; push; cat copy/file`},
			{"push and clone with HTTP/1.1", false,
				newRepository + `git config http.version HTTP/1.1; cp "$DATA" file; push; cat copy/file`},
			{"a push waits for a hook", true, newRepository + `hook=$SHARED/$ID.git/hooks/pre-receive
				printf '#!/bin/sh\nsleep %s\n' "$PAUSE" >"$hook"; chmod +x "$hook"
				echo text >file; push; cat copy/file`},
		}},

	{name: "s3", protocol: http1, start: startSeaweedFS,
		prepare: s3 + `bucket shop`, ready: `curl --no-fail "$URL/shop" | grep AccessDenied`,
		flows: []flow{
			{"parts, ranges and a signed URL", false, s3 + `large 'ü +&=?#;:@~*()'`},
			{"metadata with a dot", false, s3 + `metadata app.version`},
			{"metadata with an underscore", false, s3 + `metadata run_id`},
			{"a key with two slashes", false, s3 + `key a//b`},
		}},

	{name: "registry", protocol: http1, start: startRegistry,
		prepare: `tar -C "$SHARED" -c data | gzip -1 >"$SHARED/layer.tar.gz"`, ready: `curl "$URL/v2/"`,
		flows: []flow{
			{"push and pull", false, skopeo + `layer=$SHARED/layer.tar.gz
				skopeo copy -q "tarball:$layer" "$image"; skopeo copy -q "$image" dir:copy
				cat "copy/$(sha256sum <"$layer" | cut -c -64)"`},
			{"the error for a missing image", false,
				skopeo + `{ skopeo inspect "$image" 2>&1 || true; } | grep -o 'manifest unknown'`},
		}},

	{name: "webdav", protocol: http1, start: startWebDAV, ready: `curl -I "$URL/data"`,
		flows: []flow{
			{"copy, move, list and delete", false, rclone + `mkdir -p tree/dir
				cp "$DATA" 'tree/dir/ü & 100%.bin'; echo text >'tree/a+b;c#d.txt'
				rclone copy tree ":webdav:$ID/old"; rclone move ":webdav:$ID/old" ":webdav:$ID/new"
				rclone copy ":webdav:$ID/new" copy; rclone purge ":webdav:$ID"
				find copy -type f -print | sort; cat copy/*.txt copy/dir/*`},
			{"a reader pauses", true, rclone + `rclone cat --buffer-size 0 :webdav:data` + readLater},
		}},

	{name: "postgresql", protocol: tcp, start: startPostgreSQL,
		prepare: `base64 -w 1000 "$DATA" | nl -w 1 >"$SHARED/rows"`, ready: psql + `psql -c 'select 1'`,
		flows: []flow{
			{"COPY and SELECT", false, newTable + copyRows},
			{"five sessions in turn", false, psql + `for n in 1 2 3 4 5; do psql -c "select $n"; done`},
			{"COPY waits for a lock", true, newTable + `psql -c begin -c "insert into $ID values (1) returning key" \
				-c "select pg_sleep($PAUSE)" -c rollback | { read -r; ` + copyRows + `; cat; }`},
			{"a reader pauses", true,
				psql + `psql -c "copy (select n, repeat('x', 1000) from generate_series(1, 16000) n) to stdout"` +
					readLater},
		}},

	{name: "websockets", protocol: http1, start: startWebSockets, ready: sockets + `greet`,
		flows: []flow{
			{"small and large messages", false, sockets + `echo`},
			{"the client closes", false, sockets + `close`},
			{"the server closes", false, sockets + `dismissed`},
			{"an idle connection", true, sockets + `idle`},
			{"the server reads nothing", true, sockets + `stalled`},
		}},

	{name: "grpc", protocol: grpc, start: startEtcd, ready: etcdctl + `etcdctl put ready yes`,
		flows: []flow{
			{"etcd stores a large value", false,
				etcdctl + `head -c 1000000 "$DATA" | etcdctl put "$ID"; etcdctl get --print-value-only "$ID"`},
			{"the status of a failed call", false,
				etcdctl + `{ etcdctl get --rev 1000000 "$ID" 2>&1 || true; } | grep '^Error: .*future revision'`},
			{"an idle watch", true, etcdctl + `exec 3< <(etcdctl watch "$ID/" --prefix)
				sleep "$PAUSE"; etcdctl put "$ID/key" late; head -n 3 <&3 | grep late`},
		}},

	{name: "events", protocol: http1, start: gunicorn(32), ready: `curl "$URL/events?0"`,
		flows: []flow{
			{"an event arrives at once", false, `head -n 2 < <(curl --compressed "$URL/events?20") | grep data`},
			{"an idle stream", true, `curl "$URL/events?$PAUSE"`},
			{"an idle stream with HTTP/1.1", true, `curl --http1.1 "$URL/events?$PAUSE"`},
		}},

	{name: "php", protocol: http1, start: startPHP, ready: `curl "$URL/"`,
		flows: []flow{
			{"a login with a session", false, `curl -L -b jar -c jar -d 'user=Zoë' "$URL/login"`},
			{"a form with a file", false, `curl -F title=report -F "file=@$DATA" "$URL/upload"`},
			{"a path, a query and headers", false,
				`curl -g -u alice:secret -H 'X-App: 7' "$URL/index.php/a%20b;c/?d[]=1&d[]=%2F&e=+"`},
			{"a page of fifty requests", false, `curl "$URL/asset/[1-50]"`},
		}},

	{name: "gunicorn", protocol: http1, start: gunicorn(32), ready: `curl "$URL/events?0"`,
		flows: []flow{
			{"an uploader pauses", true,
				`{ head -c 100000 "$DATA"; sleep "$PAUSE"; cat "$DATA"; } | curl -T - "$URL/digest"`},
			{"a reader pauses", true, `curl --http1.1 "$URL/data"` + readLater},
			{"urllib reads slowly", true, `"$PYTHON" "$TESTDATA/slow_reader.py"`},
		}},

	{name: "busy gunicorn", protocol: http1, start: gunicorn(1), oneForEachWay: true, ready: `curl "$URL/events?0"`,
		flows: []flow{
			{"an upload waits for the worker", true,
				`curl "$URL/events?$PAUSE" | { read -r; curl -T "$DATA" "$URL/digest"; cat; }`},
		}},

	{name: "kubernetes", protocol: https, start: startKubernetes,
		ready: `curl -H "Authorization: Bearer $TOKEN" "$URL/version"`,
		flows: []flow{
			{"apply and get", false, kubectl + `head -c 500000 "$DATA" >file
				kubectl create configmap "$ID" --from-file file --dry-run=client -o json |
					kubectl apply --server-side --validate=false -f - >&2
				kubectl get configmap "$ID" -o 'jsonpath={.binaryData}'`},
			{"impersonation with a dot", false,
				kubectl + `kubectl --user narrowed auth whoami -o 'jsonpath={.status.userInfo}'`},
			{"an idle watch", true, kubectl + `
				exec 3< <(kubectl get secrets --watch --field-selector "metadata.name=$ID" -o 'jsonpath={.data}{"\n"}')
				sleep "$PAUSE"; kubectl create secret generic "$ID" --from-literal key=late >&2; grep -m 1 key <&3`},
		}},
}
