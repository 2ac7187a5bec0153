"""A transfer whose receiver opens the connections: `Downloader` asks for a file and stores it, `GetServer` is
asked and sends it. What moves the file is the sender and the receiver of every other transfer."""
