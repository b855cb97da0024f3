import { review } from "../admin/changes.js";
import { upload } from "../admin/imports.js";
import { Form, html, Panel, useCurrent } from "../kit.js";
import { loadBrand } from "../shell/brand.js";

const TEXTS = [
  { name: "name", label: "Name", half: true },
  { name: "supportEmail", label: "Support address", type: "email", half: true },
  { name: "issuer", label: "Issuer of statements", placeholder: "Legal name; street; town" },
  { name: "accentColor", label: "Accent colour", placeholder: "#6ea8fe", half: true },
  { name: "headerColor", label: "Header colour", placeholder: "#11161e", half: true },
  { name: "termsUrl", label: "Link to the terms", placeholder: "https://", half: true },
  { name: "termsRevision", label: "Revision of the terms", placeholder: "1", half: true },
  { name: "privacyUrl", label: "Link to the privacy notice", placeholder: "https://" },
];
const keyOf = (name) => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

async function save(values) {
  const brand = Object.fromEntries(TEXTS.map(({ name }) => [keyOf(name), values[name] ?? ""]));
  if (values.removeLogo) brand.logo = "";
  else if (values.logo) brand.logo = `data:;base64,${(await upload(values.logo[0])).content}`;
  await review("brand", { brand });
  await loadBrand();
}

function Page() {
  const { data, error } = useCurrent("/brand");
  const fields = [
    ...TEXTS,
    { name: "logo", label: "Logo (PNG, JPEG, WebP or SVG)", type: "file" },
    {
      name: "removeLogo",
      label: "Remove the logo",
      type: "checkbox",
      when: () => Boolean(data.logoUrl),
    },
  ].map((field) => ({ ...field, optional: true }));
  return html`<div class="page narrow">
    <${Panel} title="Brand" wide error=${error}>
      <p class="padded muted">
        The console, mail and statements use these. A new link or revision of the terms asks every customer to accept them again.
      </p>
      ${data && html`<${Form} key=${JSON.stringify(data)} fields=${fields} initial=${data} submit="Review" onSubmit=${save} />`}
    <//>
  </div>`;
}

export default {
  title: "Brand",
  group: "Administration",
  order: 80,
  permission: "CLUSTER_ADMIN",
  Page,
};
