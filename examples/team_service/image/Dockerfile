FROM python:3.15-slim
COPY requirements.txt server.py /
RUN pip install --no-cache-dir --requirement /requirements.txt
USER 65532
ENTRYPOINT ["python3", "/server.py"]
