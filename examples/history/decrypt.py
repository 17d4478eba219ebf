# Prints a person's messages from the hub's files. See docs/reference/hub-files.md.
import base64, glob, hmac, json, os, re, subprocess, sys
import pyarrow as pa, pyarrow.parquet as pq
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

def derive(secret, purpose):
    return HKDF(SHA256(), 32, None, purpose.encode()).derive(secret)

def decrypt(key, purpose, value):
    return AESGCM(key).decrypt(value[:12], value[12:], purpose.encode())

def stored(key):
    return subprocess.check_output(["concord", "get", "--raw", f"hub/data/{key}"])

data_dir, name = sys.argv[1:]
with open(f"{data_dir}/encryption.key") as file:
    wrapping = derive(base64.b64decode(file.readline()), "concord-seal-wrap")
root = base64.b64decode(decrypt(wrapping, "root", base64.b64decode(json.loads(stored("identity"))["root"])))
pseudonym = hmac.digest(derive(root, "concord-hub names"), name.encode(), "sha256")[:16].hex()
person = json.loads(decrypt(derive(root, "concord-hub keys"), pseudonym, stored(f"people/{pseudonym}")))
key = base64.b64decode(person["secret"])[:32]

def to_json(row, field):
    if field == "time":
        return f'"{row[field].isoformat(timespec="milliseconds")[:-6]}Z"'
    return row[field] if field == "metadata" else json.dumps(row[field])

for path in glob.glob(f"{data_dir}/history/messages/person={person['id']}/*.parquet"):
    file = pq.ParquetFile(path)
    for number in range(file.num_row_groups):
        rows = file.read_row_group(number).to_pylist()
        frame = decrypt(key, f"block {number} {os.path.basename(path)}", rows[0]["encrypted"])
        block = pa.input_stream(pa.py_buffer(frame), compression="zstd").read()
        values = [None if value == b"\xfe" else value.decode() for value in block.split(b"\xff")]
        for at, row in enumerate(rows):
            row["text"], row["sender"], template = values[at :: len(rows)][:3]
            print(re.sub(r'"(\w+)":\x00', lambda found: f'"{found[1]}":{to_json(row, found[1])}', template))
