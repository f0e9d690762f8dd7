# Builds the image of the example worker from the client's wheel (docs/how-to/kubernetes.md):
#   tools/package --only python
#   docker build --build-context packages=build/packages -t mail-worker tools/packaging/worker

ARG BASE=docker.io/library/python:3.13-slim

FROM ${BASE}
COPY --from=packages coterie-*.whl /wheels/
RUN python3 -m pip install --no-cache-dir --no-index --find-links /wheels coterie
COPY --chmod=644 worker.py /
USER 10002:10002
ENTRYPOINT ["python3", "/worker.py"]
