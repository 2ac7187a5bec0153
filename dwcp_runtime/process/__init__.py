"""Infrastructure that all runtime programs share.

The modules are mostly independent, so start with the one you need.

- Observability: `logs.py`, `metrics.py` and `traces.py`.
- TLS: `tls_context.py` loads certificates, `tls_files.py` replaces them, and `tls_check.py` verifies them.
- HTTP servers: `http_port.py`, `http_error.py`, `host_header.py` and `pending_connections.py`.
- HTTP clients: `http_client.py`.
- The event loop: `event_loop.py`.
- Container limits: `processors.py`.
- Files and command lines: `synced_file.py`, `file_stamp.py` and `options.py`.
"""
