import { Coordd } from "coordd";

const client = new Coordd();
const web = await client.discover("web");
const member = web.pick();
if (member) console.log(member.address);
await client.close();
