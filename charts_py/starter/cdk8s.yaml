# `cdk8s synth` does the same as `novacron synth`. The cdk8s CLI deletes the output directory before each run, so
# never set it to generated/.
language: python
app: PATH="$$PWD/.venv/bin:$$PATH" python -m charts_py
output: .novacron/cdk8s
