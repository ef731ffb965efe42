"""Serves moto's DynamoDB on loopback, at the given port or a free one, until standard input ends."""

import logging
import sys
import threading

from moto.moto_server.werkzeug_app import create_backend_app
from werkzeug.serving import make_server

logging.getLogger("werkzeug").setLevel(logging.ERROR)
port = int(sys.argv[1]) if len(sys.argv) > 1 else 0

# moto checks a condition and then writes, without a lock. With threads, as in moto_server, two writes could both win.
server = make_server("127.0.0.1", port, create_backend_app("dynamodb"), threaded=False)
threading.Thread(target=server.serve_forever, daemon=True).start()

print(f"http://127.0.0.1:{server.port}", flush=True)
sys.stdin.read()
