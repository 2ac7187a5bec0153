# `npx cdk8s-cli synth` deletes the output directory before it runs the app, so never set it to generated/.
language: python
app: PATH="$PWD/.venv/bin:$PATH" python -m charts_py
output: .novacron/cdk8s
